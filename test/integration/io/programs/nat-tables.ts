// Writes the tables that each line of its input describes, and answers TCP and UDP on port 8080 with the address that was reached.
import { createSocket } from "node:dgram"
import { createServer } from "node:net"
import { createInterface } from "node:readline"
import type { AvoidedPort, NatTables, PingRules, Sources } from "../../../../common/nat-tables.ts"
import { createNatTables } from "../../../../io/nat-tables.ts"

export type Command =
  | { readonly avoid: readonly AvoidedPort[] | null }
  | {
      readonly ping: (Omit<PingRules, "addresses"> & { readonly addresses: Readonly<Record<string, Sources>> }) | null
      readonly toggled?: readonly string[] | undefined
    }
  | { readonly forget: Parameters<NatTables["forgetFlows"]>[0]; readonly target: string }
  | { readonly call: "check" | "renew"; readonly table: "avoidance" | "ping" }

const [family, ...pods] = process.argv.slice(2)
const tables = createNatTables("troupe", family === "ipv4" ? "ipv4" : "ipv6")
for (const pod of pods) {
  createServer((socket) => socket.on("data", () => socket.write(pod)).on("error", () => undefined)).listen(8080, pod)
  const udp = createSocket(family === "ipv4" ? "udp4" : "udp6")
  udp.on("message", (_, { port, address }) => udp.send(pod, port, address)).bind(8080, pod)
}

function run(command: Command) {
  if ("avoid" in command) return tables.avoidance.write(command.avoid ?? undefined)
  if ("forget" in command) return tables.forgetFlows(command.forget, ({ target }) => target === command.target)
  if ("call" in command) return tables[command.table][command.call]()
  const { ping, toggled } = command
  return tables.ping.write(
    ping === null ? undefined : { ...ping, addresses: new Map(Object.entries(ping.addresses)) },
    toggled,
  )
}

for await (const line of createInterface({ input: process.stdin })) {
  const { id, ...command } = JSON.parse(line) as Command & { readonly id: number }
  const result = run(command)
  console.log(JSON.stringify({ id, outcome: result.ok ? "ok" : result.error.code }))
}
process.exit()
