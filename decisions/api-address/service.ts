// To the election, the API server's address is one more Service. It has a pool of its own, and sees the cluster through `toApiView`.
import { memoize } from "../../common/collections.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { compileUsable } from "../../config/compile.ts"
import type { ConfigResources, ParsedNode, ParsedService } from "../../config/objects.ts"
import type { L2Advertisement, Pool } from "../../config/snapshot.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import { getAddressBits, toEnclosingPrefix } from "../../protocols/prefix.ts"
import type { ClusterView } from "../announcement/cluster-view.ts"
import { findIneligibleReason } from "../announcement/fitness.ts"
import { type ApiAddress, type ApiInputs, apiKey } from "./settings.ts"

export const toApiService = ({ ip, ports }: ApiAddress, loadBalancerClass: string | undefined): ParsedService =>
  omitUndefined({
    key: apiKey,
    namespace: "",
    name: apiKey,
    uid: "",
    resourceVersion: "",
    labels: {},
    annotations: {},
    type: "LoadBalancer",
    loadBalancerClass,
    loadBalancerIP: ip,
    clusterIPs: [],
    ipFamilies: [],
    ipFamilyPolicy: "SingleStack",
    externalTrafficPolicy: "Cluster",
    selector: {},
    ports: ports.map((port) => ({ protocol: "TCP", port })),
    ingress: [{ ip }],
  })

/** Returns the address at which a node's own server gets the connections. */
export const findTarget = (ip: Ip, node: ParsedNode | undefined): Ip | undefined =>
  node?.internalIPs.find((own) => getIpFamily(own) === getIpFamily(ip))

const toBlock = (ip: Ip) => toEnclosingPrefix(ip, getAddressBits(getIpFamily(ip)))

/** Returns the named BGPAdvertisement, whatever pools and Services it selects, and without aggregation. */
export const compileRoutes = memoize(({ ip, advertisement }: ApiAddress) =>
  memoize((resources: ConfigResources): ApiInputs["routes"] => {
    if (advertisement === undefined) return undefined
    const bgpAdvertisements = resources.bgpAdvertisements
      .filter(({ name }) => name === advertisement)
      .map(({ spec, ...named }) => {
        const { nodeSelectors, peers, communities, localPref } = spec
        return { ...named, spec: omitUndefined({ nodeSelectors, peers, communities, localPref }) }
      })
    const pools = [{ name: apiKey, labels: {}, spec: { addresses: [toBlock(ip).text] } }]
    const own = { ...resources, pools, bgpAdvertisements, l2Advertisements: [], peers: [], bfdProfiles: [] }
    return compileUsable(own, {}).snapshot?.pools.get(apiKey)?.bgpAdvertisements ?? []
  }),
)

function buildPool({ ip, routes }: ApiInputs, nodes: ReadonlySet<string>): Pool {
  const layer2: L2Advertisement = { name: apiKey, nodes, interfaces: "all", serviceSelectors: [], scores: new Map() }
  const l2Advertisements = routes === undefined ? [layer2] : []
  const fixed = { name: apiKey, autoAssign: false, avoidBuggyIPs: false }
  return { ...fixed, blocks: [toBlock(ip)], l2Advertisements, bgpAdvertisements: routes ?? [] }
}

/**
 * kube-proxy, the Pod network and the kubelets wait for this address, so nothing that they report may keep a node from it. A
 * stopping Calico leaves NetworkUnavailable on each Node, and cannot clear it without the address. A node that announces its
 * shutdown still ranks last, so that the address leaves before the server stops.
 */
const toApiView = memoize((view: ClusterView): ClusterView => {
  const { api, nodes, snapshot, lastResort = [], faults = [], drained, speakerNodes = [] } = view
  if (api === undefined) return view
  const pool = buildPool(api, new Set([...nodes.keys(), ...speakerNodes]))
  return omitUndefined<ClusterView>({
    ...view,
    api: undefined,
    apiServers: api.servers,
    ignoresDrains: api.ignoresDrains,
    snapshot: { ...snapshot, pools: new Map([[apiKey, pool]]) },
    clusterWide: undefined,
    nodes: new Map(nodes.entries().map(([name, node]) => [name, { ...node, networkUnavailable: false }])),
    ignoreExcludeLoadBalancer: true,
    drained: drained?.difference(api.unconfigured),
    lastResort: new Map([...lastResort].filter(([, reason]) => reason === "hold-down")),
    faults: new Map([...faults].map(([node, all]) => [node, all.filter(({ cause }) => cause === "unanswered")])),
  })
})

/** Returns the view by which the Service with this key is decided. */
export const selectView = (key: string, view: ClusterView): ClusterView => (key === apiKey ? toApiView(view) : view)

/** Returns true if the node's speaker lives, and could announce the address. */
export function canAnnounce(view: ClusterView, node: string): boolean {
  const { api, speakers, nodeName, nodesWithoutPeer } = view
  return (
    (node === nodeName || (typeof speakers !== "string" && speakers.has(node))) &&
    findIneligibleReason(toApiView(view), node) === undefined &&
    (api?.routes?.some(({ nodes }) => nodes.has(node) && !nodesWithoutPeer?.has(node)) ?? true)
  )
}

/** Sets `ignoresDrains`. That is no part of `toApiView`, or the forecast of a drain would always find a successor. */
export function admitDrained(view: ClusterView): ClusterView {
  const { api, speakers } = view
  if (api === undefined || speakers === "unknown") return view
  // The others do not know yet that this speaker is stopping, and all must elect alike.
  const known = { ...view, leaving: false }
  return api.servers.values().some((node) => canAnnounce(known, node))
    ? view
    : { ...view, api: { ...api, ignoresDrains: true } }
}

/** Lists the pools, with that of the API server's address. */
export const listAllPools = (view: ClusterView): readonly Pool[] => [
  ...view.snapshot.pools.values(),
  ...(view.api === undefined ? [] : toApiView(view).snapshot.pools.values()),
]
