import { apiGroup } from "../../common/api-group.ts"
import {
  listNeighborFamilies,
  getPrefixFamily,
  type FrrConfiguration,
  type FrrRouter,
  type FrrNeighborConfig,
} from "../../protocols/frr/configuration.ts"
import { hasLowestLocalPref } from "../../decisions/announcement/route.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { validateFrrNeighbor } from "../../protocols/frr/validate.ts"
import type { DesiredBgpPeer, RouteGroup } from "../session/messages.ts"

export interface FrrConfigurationResult {
  readonly configuration: FrrConfiguration
  /** The peers that were left out of FRR's configuration: the reason for each, by peer name. */
  readonly skippedPeers: ReadonlyMap<string, string>
}

/**
 * Builds FRR's configuration. A peer with a setting that FRR cannot express is omitted, so that it never runs without
 * that setting.
 */
export function buildFrrConfiguration(peers: readonly DesiredBgpPeer[]): FrrConfigurationResult {
  const skippedPeers = new Map<string, string>()
  const routers = new Map<string, FrrRouter & { readonly neighbors: FrrNeighborConfig[] }>()
  const profiles = new Map(peers.flatMap(({ frr }) => frr?.bfdProfiles ?? []).map((profile) => [profile.name, profile]))
  for (const peer of peers) {
    const { routerId, vrf, passive, unresolved } = peer.session
    // FRR would refuse the line, and with it each later reload. `config/frr-mode.ts` reports this, and the hops below.
    const id = routerId?.includes(":") ? undefined : routerId
    const neighbor = buildNeighbor(peer)
    const reason =
      unresolved ??
      (passive === true
        ? `${apiGroup}/passive cannot be used because the FRR backends do not accept inbound connections`
        : validateFrrNeighbor(neighbor, peer.session))
    if (reason !== undefined) {
      skippedPeers.set(peer.name, reason)
      continue
    }
    const asn = peer.frr?.myASN ?? peer.session.myASN
    const key = JSON.stringify([asn, id, vrf])
    const known = routers.get(key)
    if (known !== undefined) known.neighbors.push(neighbor)
    else routers.set(key, omitUndefined({ asn, id, vrf, neighbors: [neighbor] }))
  }
  return { configuration: { routers: [...routers.values()], bfdProfiles: [...profiles.values()] }, skippedPeers }
}

/**
 * Returns the `router bgp` blocks that `next` removes, without their neighbors.
 * FRR needs these empty blocks to close the sessions cleanly.
 */
export const findRemovedFrrRouters = (before: FrrConfiguration, next: FrrConfiguration): readonly FrrRouter[] =>
  before.routers
    .filter(({ vrf }) => next.routers.every((router) => router.vrf !== vrf))
    // Keep `router bgp` without neighbors, so that FRR sends each peer a NOTIFICATION.
    // Otherwise graceful restart would keep the routes.
    .map((router) => ({ ...router, neighbors: [] }))

function buildNeighbor({ session, frr, routes, from }: DesiredBgpPeer): FrrNeighborConfig {
  const { address, families } = session
  const neighbor: Omit<FrrNeighborConfig, "routes"> = omitUndefined({
    at: address,
    unnumbered: address === session.interface,
    asn: session.peerASN,
    localAsn: frr === undefined || frr.myASN === session.myASN ? undefined : session.myASN,
    port: session.port,
    timers: frr === undefined ? buildTimers(session) : frr.timers,
    connectSeconds: session.connectSeconds,
    password: session.password,
    passwordSecret: frr?.passwordSecret,
    sourceAddress: session.sourceAddress,
    isSourceRequired: from?.sourceAddress && true,
    bfdProfile: frr?.bfdProfile,
    gracefulRestart: session.gracefulRestart !== undefined,
    multihop: frr?.multihop === true,
    ttlSecurityHops:
      address === session.interface && session.ttlSecurityHops !== 1 ? undefined : session.ttlSecurityHops,
    hasBothFamilies: families?.length === 2,
    disableMP: frr?.disableMP === true,
  })

  const activeFamilies = listNeighborFamilies(neighbor)
  const isInternal = session.peerASN === "internal" || session.peerASN === session.myASN
  return {
    ...neighbor,
    routes: mergeGroups(routes).flatMap((group) => {
      const prefixes = group.prefixes.filter((prefix) => activeFamilies.includes(getPrefixFamily(prefix)))
      // For FRR, 0 means its default of 100, so a last-resort route gets the next value.
      const isLowest = isInternal && hasLowestLocalPref(group)
      return prefixes.length === 0 ? [] : [{ ...group, prefixes, localPref: isLowest ? 1 : group.localPref }]
    }),
  }
}

/**
 * Merges the attributes of each prefix that appears in several route groups, because frr-k8s rejects two LOCAL_PREF values for
 * one prefix. The prefix gets the communities of all its groups, and the other attributes of its first group.
 */
function mergeGroups(groups: readonly RouteGroup[]): readonly RouteGroup[] {
  const byPrefix = new Map<string, RouteGroup>()
  let hasDuplicates = false
  for (const group of groups)
    for (const prefix of group.prefixes) {
      const first = byPrefix.get(prefix)
      hasDuplicates ||= first !== undefined
      const communities = first && [...new Set([...first.communities, ...group.communities])]
      byPrefix.set(prefix, first && communities ? { ...first, communities } : group)
    }
  return hasDuplicates ? [...byPrefix].map(([prefix, group]) => ({ ...group, prefixes: [prefix] })) : groups
}

const buildTimers = ({ holdSeconds, keepaliveSeconds = holdSeconds / 3 }: DesiredBgpPeer["session"]) => ({
  holdMs: holdSeconds * 1000,
  keepaliveMs: keepaliveSeconds * 1000,
})
