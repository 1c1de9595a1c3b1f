import type { NetworkInterface } from "../../common/host-network.ts"
import { findBypass } from "../draining/status.ts"

/** The state of a node's rules for the Pods of dead nodes, and for ping. */
export interface NatStatus {
  readonly avoidance: {
    /** Why this node would avoid no Pod. */
    readonly problem?: NatProblem
    /** The nodes whose Pods it avoids now. */
    readonly nodes: readonly string[]
    /** The nodes for which it has rules that have seen no connection yet. Absent if there are none. */
    readonly unproven?: readonly string[]
    /** The first Services that have too many ports or Pods. Absent if there are none. */
    readonly limited?: readonly string[]
    /** Set if an address has had more new clients than the rules remember. */
    readonly crowded?: true
  }
  readonly ping: {
    readonly problem?: NatProblem
    /** The number of addresses for which it answers. */
    readonly addresses: number
  }
}

export const maxLimited = 10

export type NatProblem =
  | { readonly rule: "off" | "no-gossip" | "no-net-admin" | "ipvs" }
  | { readonly rule: "failed"; readonly error: string }
  /** `device` is the interface that shows the data plane. */
  | { readonly rule: "bypassed"; readonly device: string }

/** Returns why Services do not pass kube-proxy's DNAT on this node. */
export function findOtherProxy(
  interfaces: readonly NetworkInterface[],
  isKubeProxyUp: boolean,
): NatProblem | undefined {
  if (interfaces.some(({ name, addresses }) => name === "kube-ipvs0" && addresses.length > 0)) return { rule: "ipvs" }
  // A data plane that may leave Services to netfilter is no obstacle: the rules act only on what kube-proxy translates.
  return findBypass(
    interfaces.map(({ name }) => name),
    isKubeProxyUp,
    true,
  )
}

/** Returns a clause that follows "because". */
export function describeNatProblem(problem: NatProblem): string {
  switch (problem.rule) {
    case "off":
      return "that is turned off"
    case "no-gossip":
      return "gossip is off, so no node is probed"
    case "no-net-admin":
      return "the speaker lacks the capability NET_ADMIN"
    case "ipvs":
      return "kube-proxy runs in IPVS mode"
    case "failed":
      return problem.error
    case "bypassed":
      return `the interface ${problem.device} shows a data plane that handles Services outside netfilter`
  }
}

export const describeAvoidance = (by: string, node: string): string =>
  `${by} gets no response from the Pods of ${node}, and sends them no new connection for a LoadBalancer address`

export const describeUnproven = (by: readonly string[], node: string): string =>
  `the Pods of ${node} do not answer ${by.join(", ")}. Whether they are avoided there is unknown, because the rules have seen no connection that kube-proxy has translated`
