import { formatElapsed } from "../../../common/elapsed.ts"
import type { ServiceModel } from "../model/view-model.ts"

/** Returns the value of the STATUS column. It is `Unknown` if the speakers' status objects cannot be read. */
export function getServiceStatus({
  addresses,
  problem,
  layer2,
  bgp,
}: ServiceModel): "Announced" | "Pending" | "Unannounced" | "Unknown" {
  if (problem !== undefined) return addresses.length === 0 ? "Pending" : "Unannounced"
  return layer2.length + bgp.length > 0 ? "Announced" : "Unknown"
}

/** Returns the layer 2 node and the number of BGP nodes, such as `node-1` or `BGP(3)`. Empty if there are none. */
export const formatAnnouncers = ({ layer2, bgp }: ServiceModel): string =>
  [...layer2, ...(bgp.length > 0 ? [`BGP(${bgp.length})`] : [])].join()

/** Returns the age of a Service in the largest fitting time unit, such as `41d`. */
export const formatServiceAge = ({ createdMs }: ServiceModel, nowMs: number): string | undefined =>
  createdMs === undefined ? undefined : /^\d+\D/.exec(formatElapsed(nowMs - createdMs))?.[0]
