/** A child process that connects for `troupe diagnose` from another network namespace. It first sends its addresses. */
import type { ClientRequest } from "./client.ts"
import { connectSeries, listOwnAddresses } from "./connect.ts"
import { readNeighbors } from "./neighbors.ts"

process.on("message", (request: ClientRequest & { id: number }) => {
  const work =
    "target" in request
      ? connectSeries(request.target, request.count)
      : readNeighbors(request.addresses, request.solicited)
  void work.then((result) => process.send?.({ id: request.id, result }))
})
process.on("disconnect", () => process.exit())
process.send?.(listOwnAddresses())
