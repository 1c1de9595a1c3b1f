// A node that looks healthy may be unable to serve some addresses. It is then the last resort for those alone.
import { hashName, type NodeFault, type NodeMeta } from "../../cluster/node-meta.ts"
import type { ConfigSnapshot } from "../../config/snapshot.ts"
import { getIpFamily, type Ip, type IpFamily } from "../../protocols/ip.ts"
import { findRange } from "../allocation/pool-index.ts"

export type Protocol = "layer2" | "bgp"

/** The scope of a fault is one address, one family of a pool with one protocol, or everything. */
export const getAddressScope = (ip: Ip): number => hashName(ip) || 1
export const getPoolScope = (protocol: Protocol, pool: string, family: IpFamily): number =>
  hashName(`${protocol} ${pool} ${family}`) || 1
/** It includes no address. It only tells the others to ask the node's Pods. */
export const podsScope = hashName("pods")
export const wholeNode = 0
/** With more addresses than this, a fault concerns their pools. Gossip carries few, and monitors test too few to agree on each. */
export const maxSingle = 4

/** Returns the scopes that include an address, the widest first. */
export function listScopes(protocol: Protocol, ip: Ip, { pools }: ConfigSnapshot): readonly number[] {
  const pool = getPoolScope(protocol, findRange(pools, ip)?.name ?? "", getIpFamily(ip))
  return [pool, getAddressScope(ip)]
}

export type FaultReport = Pick<NodeMeta, "faults" | "isProxyUp" | "isStarting"> & { readonly isLive: boolean }

/** Returns the faults that count, by node: those of which a live speaker is known to be free. Undefined if there are none. */
export function selectFaults(
  reports: ReadonlyMap<string, FaultReport>,
): ReadonlyMap<string, readonly NodeFault[]> | undefined {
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
