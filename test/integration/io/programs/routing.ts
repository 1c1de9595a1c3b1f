// Runs the routing port of this network namespace. Each JSON line on standard input gets one line in response.
import { createInterface } from "node:readline"
import type { RoutingChange } from "../../../../common/host-network.ts"
import { createKernelRoutingApi } from "../../../../io/routing.ts"

export type RoutingCommand =
  | { readonly kind: "ours" }
  | { readonly kind: "apply"; readonly changes: readonly RoutingChange[] }
  | { readonly kind: "reach"; readonly address: string; readonly device?: string }

const port = createKernelRoutingApi(179)
let requestCount = 0

function perform(command: RoutingCommand): unknown {
  switch (command.kind) {
    case "ours":
      return port.listOwned()
    case "apply":
      return port.apply(command.changes)
    case "reach":
      return port.reach(command.address, command.device)
  }
}

createInterface({ input: process.stdin }).on("line", (line) => {
  const answer = perform(JSON.parse(line) as RoutingCommand)
  process.stdout.write(`${JSON.stringify({ id: ++requestCount, answer })}\n`)
})
