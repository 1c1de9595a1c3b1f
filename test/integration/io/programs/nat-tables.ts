// Writes the tables that each line of its input describes, and answers TCP and UDP on port 8080 with the address that was reached.
import { createSocket } from "node:dgram"
import { createServer } from "node:net"
import { createInterface } from "node:readline"
import { setTimeout as sleep } from "node:timers/promises"
import { mock } from "node:test"
import type { NatTables, Target } from "../../../../common/nat-tables.ts"
import { ok } from "../../../../common/result.ts"
import type { TableApi } from "../../../../common/table-api.ts"
import { createNatTables } from "../../../../io/nftables/nat-tables.ts"
import { sendSyn } from "../../../../io/syn-probe.ts"

export type Command =
  | {
      readonly table: "avoidance" | "ping" | "loop" | "apiServer"
      readonly call: keyof TableApi<unknown, unknown>
      readonly head?: unknown
      /** Null deletes an entry. */
      readonly entries?: Readonly<Record<string, unknown>>
    }
  | { readonly forget: Parameters<NatTables["forgetFlows"]>[0]; readonly target: string }
  | { readonly read: "counts" | "connections" }
  | { readonly syn: Target; readonly waitMs: number }
  | { readonly skipMs: number }

const [family, ...pods] = process.argv.slice(2)
const tables = createNatTables("troupe", family === "ipv4" ? "ipv4" : "ipv6")
let connections = 0
for (const pod of pods) {
  createServer((socket) => socket.on("data", () => socket.write(pod)).on("error", () => undefined))
    .on("connection", () => connections++)
    .listen(8080, pod)
  const udp = createSocket(family === "ipv4" ? "udp4" : "udp6")
  udp.on("message", (_, { port, address }) => udp.send(pod, port, address)).bind(8080, pod)
}

async function ask(target: Target, waitMs: number) {
  const probe = sendSyn(target)
  for (let ms = 0; ms < waitMs && probe?.isAccepted() === false; ms += 20) await sleep(20)
  const isAccepted = probe?.isAccepted()
  probe?.close()
  return ok(isAccepted)
}

function run(command: Command) {
  if ("forget" in command) return tables.forgetFlows(command.forget, ({ target }) => target === command.target)
  if ("read" in command) return command.read === "counts" ? tables.readCounts() : ok(connections)
  if ("syn" in command) return ask(command.syn, command.waitMs)
  if ("skipMs" in command) {
    const nowMs = performance.now() + command.skipMs
    return ok(void mock.method(performance, "now", () => nowMs))
  }
  const { table, call, head = null, entries = {} } = command
  const map = new Map(Object.entries(entries).map(([ip, entry]) => [ip, entry ?? undefined]))
  return (tables[table] as TableApi<unknown, unknown>)[call](head, map)
}

for await (const line of createInterface({ input: process.stdin })) {
  const { id, ...command } = JSON.parse(line) as Command & { readonly id: number }
  const result = await run(command)
  console.log(JSON.stringify({ id, outcome: result.ok ? (result.value ?? "ok") : result.error.code }))
}
process.exit()
