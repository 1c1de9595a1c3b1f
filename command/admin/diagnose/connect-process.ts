/** A child process that connects for `troupe diagnose` from another network namespace. It first sends its addresses. */
import type { ClientTarget } from "../../../diagnosis/input.ts"
import { connectOnce, listOwnAddresses } from "./connect.ts"

process.on("message", ({ id, target }: { id: number; target: ClientTarget }) => {
  void connectOnce(target).then((connection) => process.send?.({ id, connection }))
})
process.on("disconnect", () => process.exit())
process.send?.(listOwnAddresses())
