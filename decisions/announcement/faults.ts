// A node that looks healthy may be unable to serve some addresses. It is then the last resort for those alone.
import { type FaultCause, hashInterfaceName, type NodeFault, type NodeMeta } from "../../cluster/node-meta.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { findRange } from "../allocation/pool-index.ts"
import type { ClusterView } from "./cluster-view.ts"

type Protocol = "layer2" | "bgp"

/** The scope of a fault is one address in layer 2, one family of a pool with one protocol, or everything. */
const getAddressScope = (ip: Ip): number => hashInterfaceName(ip) || 1
export const getPoolScope = (protocol: Protocol, pool: string, family: IpFamily): number =>
  hashInterfaceName(`${protocol} ${pool} ${family}`) || 1
/** It includes no address. It only tells the others to ask the node's Pods. */
export const podsScope = hashInterfaceName("pods")
export const wholeNode = 0

/** Returns the scopes that include an address, the widest first. */
export function listScopes(protocol: Protocol, ip: Ip, { pools }: ConfigSnapshot): readonly number[] {
  const pool = getPoolScope(protocol, findRange(pools, ip)?.name ?? "", getIpFamily(ip))
  return protocol === "layer2" ? [pool, getAddressScope(ip)] : [pool]
}

/**
 * Returns why a node cannot serve one of these addresses.
 * @param keepsConnections Whether connection draining would follow a move. kube-proxy's rules outlive it, so its node may still serve.
 */
export function findFault(
  { faults, snapshot }: Pick<ClusterView, "faults" | "snapshot">,
  node: string,
  protocol: Protocol,
  ips: readonly Ip[],
  keepsConnections: () => boolean,
): FaultCause | undefined {
  const own = faults?.get(node)
  const scopes = own && ips.flatMap((ip) => listScopes(protocol, ip, snapshot))
  return own?.find(({ scope }) => (scope === wholeNode ? keepsConnections() : scopes?.includes(scope)))?.cause
}

/** Returns the first fault of this node that counts. */
export const findOwnFault = (view: ClusterView | undefined): FaultCause | undefined =>
  view?.faults?.get(view.nodeName)?.[0]?.cause

export type FaultReport = Pick<NodeMeta, "faults" | "isProxyUp" | "isStarting"> & { readonly isLive: boolean }

/** Returns the faults that count, by node: those of which a live speaker is known to be free. Undefined if there are none. */
export function selectFaults(reports: ReadonlyMap<string, FaultReport>): ClusterView["faults"] {
  const faulty = [...reports].filter(([, { faults = [] }]) => faults.length > 0)
  const live = faulty.length === 0 ? [] : [...reports.values()].filter(({ isLive }) => isLive)
  // All speakers must elect alike.
  if (live.some(({ faults }) => faults === undefined)) return undefined

  const isFree = ({ faults, isProxyUp, isStarting }: FaultReport, { cause, scope }: NodeFault) =>
    cause === "no-kube-proxy" ? isProxyUp : !isStarting && faults?.every((other) => other.scope !== scope)
  const counted = faulty
    .map(
      ([node, { faults = [] }]) =>
        [node, faults.filter((one) => !one.isNew && live.some((other) => isFree(other, one)))] as const,
    )
    .filter(([, faults]) => faults.length > 0)
  return counted.length === 0 ? undefined : new Map(counted)
}
