// Who may answer for an address, according to the API server or to one speaker. Of the election's code, it uses only
// the hash and the layout of `spread`.
import type { ParsedNode } from "../../../config/objects.ts"
import { distributeAddresses } from "../../../decisions/announcement/spread.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { ApiView } from "./api-view.ts"
import type { Fleet } from "./fleet.ts"

type Objects = Pick<ApiView, "services" | "endpoints" | "nodes">

/** `drained`: the node is no candidate, but may answer until another does. */
export type Standing = "eligible" | "drained" | "barred"

const hasExcludeLabel = (node: ParsedNode | undefined): boolean =>
  Object.keys(node?.labels ?? {}).some((label) => label.includes("exclude"))

/** Returns a node's standing according to `objects`. They do not show `troupe drain`. */
function judge(fleet: Fleet, { services, endpoints, nodes }: Objects, host: string, address: Ip): Standing {
  const [key, node] = [fleet.getKey(address), nodes.get(host)]
  const hasPod = endpoints.get(key)?.endpoints.some(({ nodeName, ready }) => nodeName === host && ready === true)
  const [taint] = node?.taints ?? []
  if (services.get(key) === undefined || node?.networkUnavailable === true) return "barred"
  if (hasExcludeLabel(node)) return "drained"
  if (fleet.scenario.pods !== undefined && hasPod !== true) return "barred"
  return taint === undefined ? "eligible" : taint.key.endsWith("/drain") ? "drained" : "barred"
}

/** Returns the standing of `host` in the view of the speaker on `seenBy`, or else in truth. */
export function getStanding(fleet: Fleet, host: string, address: Ip, seenBy?: string): Standing {
  const standing = judge(fleet, seenBy === undefined ? fleet.it.api : fleet.view(seenBy), host, address)
  return standing === "eligible" && fleet.condition(host).drained ? "drained" : standing
}

/** Returns true if the speaker has heard all that the API server knows about the address. */
export const isInformed = (fleet: Fleet, host: string, address: Ip): boolean =>
  fleet.hosts.every((each) => getStanding(fleet, each, address, host) === getStanding(fleet, each, address))

/**
 * Returns true if MetalLB would answer on this host, given the host's own gossip and watches. MetalLB has no drains, so they
 * count as the label that excludes a node. It has no `spread` either, so that policy replaces its hash.
 */
export function wouldMetallbAnswer(fleet: Fleet, host: string, address: Ip): boolean {
  const view = fleet.view(host)
  const isCandidate = (each: string) => fleet.isMember(host, each) && judge(fleet, view, each, address) === "eligible"
  if (!view.isSynced || fleet.condition(host).drained) return false
  const candidates = fleet.order(address).filter(isCandidate)
  const order = fleet.scenario.policy === "spread" ? listSpreadOrder(fleet, view, address, candidates) : candidates
  return order.find(isCandidate) === host
}

/** The order of a healthy cluster holds for one failure only. After a second, the load of each candidate decides anew. */
function listSpreadOrder(fleet: Fleet, view: Objects, address: Ip, candidates: readonly string[]): readonly string[] {
  const isAllowed = (node: ParsedNode | undefined) => node?.networkUnavailable !== true && !hasExcludeLabel(node)
  const allowed = fleet.hosts.filter((host) => isAllowed(view.nodes.get(host))).sort()
  const addresses = fleet.scenario.addresses.filter((each) => view.services.get(fleet.getKey(each)) !== undefined)
  return distributeAddresses(addresses.map((ip) => ({ ip, allowed, candidates }))).orders.get(address) ?? []
}
