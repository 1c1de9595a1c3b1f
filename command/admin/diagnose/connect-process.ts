/** A child process that connects for `troupe diagnose` from another network namespace. It first sends its addresses. */
import type { ClientTarget } from "../../../diagnosis/input.ts"
import { connectSeries, listOwnAddresses } from "./connect.ts"

process.on("message", ({ id, target, count }: { id: number; target: ClientTarget; count: number }) => {
  void connectSeries(target, count).then((connections) => process.send?.({ id, connections }))
})
process.on("disconnect", () => process.exit())
process.send?.(listOwnAddresses())
