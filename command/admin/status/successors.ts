import type { DrainedService, DrainStatus } from "../../../actors/announcer/drain-messages.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { memoize } from "../../../common/collections.ts"
import { findSubnet } from "../../../diagnosis/subnets.ts"
import { apiKey } from "../../../decisions/api-address/settings.ts"

// A speaker knows which other nodes are configured to announce. Only they know whether they do, or can.

const groupServices = memoize(({ services }: DrainStatus) => Map.groupBy(services, ({ service }) => service))

/** Returns true if the node of `status` announces this Service, and a router or a client can hear it. */
export function isAnnouncing(status: DrainStatus, { service, protocol, ips, routed = [] }: DrainedService): boolean {
  const parts = groupServices(status).get(service)
  const own = parts?.find((one) => one.protocol === protocol && one.ips.some((ip) => ips.includes(ip)))
  if (status.ineligibleReason !== undefined || own?.state !== "announced") return false
  return own.routed === undefined || (own.routed.length > 0 && routed.every((ip) => own.routed?.includes(ip)))
}

/** Says why the speaker of `next` could not serve a layer 2 Service of the node `from`. Returns undefined if it could. */
export function findObstacle(next: SpeakerStatus, from: string, { service, ips }: DrainedService): string | undefined {
  if (next.lacksNetRaw) return "lacks NET_RAW"
  if (next.kubeProxyUp === false && service !== apiKey) return "has no working kube-proxy"
  if (typeof next.gossip === "string") return next.lastResort === "no-interface" ? "lacks the interface" : undefined
  const { members } = next.gossip
  const isAttached = (node: string, ip: string) => {
    const subnets = members.find(({ name }) => name === node)?.nodeMeta?.subnets
    return subnets?.complete
      ? findSubnet(
          ip,
          subnets.list.map(({ prefix }) => prefix),
        ) !== undefined
      : undefined
  }
  const lost = ips.find((ip) => isAttached(from, ip) === true && isAttached(next.node, ip) === false)
  return lost === undefined ? undefined : `has no address in the subnet of ${lost}`
}

/** Marks each Service that has moved with whether one of `others` announces it. */
export const confirmMoves = (status: DrainStatus, others: readonly DrainStatus[]): DrainStatus => ({
  ...status,
  services: status.services.map((drained) => {
    if (drained.state !== "moved") return drained
    const to = others.find((other) => isAnnouncing(other, drained))?.node
    return to === undefined ? { ...drained, confirmed: false } : { ...drained, to, confirmed: true }
  }),
})

/** Returns true if no other node has taken the Service over yet. A route that the drained node did not carry cannot be lost. */
export const isAwaited = ({ confirmed, routed }: DrainedService): boolean => confirmed === false && routed?.length !== 0
