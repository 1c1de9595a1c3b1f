import { hashName } from "../../cluster/node-meta.ts"
import type { PassCounts } from "../../common/pass-table.ts"
import type { IpFamily } from "../../protocols/ip.ts"

/** The state of connection draining on one node. */
export interface DrainingStatus {
  /**
   * One entry for each InternalIP, and for each other interface and family for which this node announces an address.
   * Empty until the speaker knows the other nodes.
   */
  readonly links: readonly LinkStatus[]
  /** Set if nobody has asked for connection draining. A problem is then no fault. */
  readonly auto?: boolean
}

export interface LinkStatus {
  readonly family: IpFamily
  readonly interface: string
  /** The addresses that this node announces on the interface: their number, and up to three. Absent for that of the InternalIP. */
  readonly addresses?: { readonly count: number; readonly first: readonly string[] }
  /** Why no connection is saved. Absent if connection draining is active. */
  readonly problem?: DrainingProblem
  /** The number of nodes that return probes. */
  readonly reachable: number
  /** Up to ten live nodes of the segment that return none. A move from them breaks connections. */
  readonly silent: readonly string[]
  /** The number of addresses that too many nodes announce. A move breaks their connections. */
  readonly skipped: number
  /** Absent without a table. */
  readonly packets?: PassCounts
}

export type DrainingProblem =
  | { readonly rule: "starting" | "no-peers" | "no-reply" | "no-net-admin" }
  | { readonly rule: "no-kernel-support" | "failed"; readonly error: string }
  | Bypass

/** `device` is the interface that shows the data plane. With `unproven`, the data plane may leave Services to netfilter. */
export type Bypass = { readonly rule: "bypassed"; readonly device: string; readonly unproven?: true }

/** Names the cause of a failed system call. The kernel reports a missing module as a missing object or operation. */
export function classifyFailure({
  code,
  message,
}: {
  readonly code: string
  readonly message: string
}): DrainingProblem {
  if (code === "EPERM") return { rule: "no-net-admin" }
  const isMissing = ["ENOENT", "ENOTSUP", "EOPNOTSUPP", "EPROTONOSUPPORT", "EAFNOSUPPORT"].includes(code)
  return { rule: isMissing ? "no-kernel-support" : "failed", error: message }
}

/** The interfaces of data planes that can handle Services before netfilter does, also beside a running kube-proxy. */
const dataPlanes = { cilium: /^cilium_host$/, ovs: /^ovs-system$/, calico: /^(cali|vxlan(-v6)?\.calico$)/ }

/** Returns the first interface of each such data plane. */
const findSigns = (interfaces: readonly string[]) =>
  Object.entries(dataPlanes).flatMap(([name, sign]) => {
    const device = interfaces.find((one) => sign.test(one))
    return device === undefined ? [] : [{ name, device }]
  })

/** Returns a number that is the same on nodes with the same data planes, or undefined if there is none. */
export function tagDataPlanes(interfaces: readonly string[]): number | undefined {
  const names = findSigns(interfaces).map(({ name }) => name)
  return names.length === 0 ? undefined : hashName(names.join())
}

/**
 * Says why netfilter may not see the packets of Services. Calico's eBPF answers kube-proxy's health check.
 * @param isProven True if a client's connection has passed netfilter, here or on a node with the same data planes.
 */
export function findBypass(
  interfaces: readonly string[],
  isKubeProxyUp: boolean,
  isProven: boolean,
): Bypass | undefined {
  const certain = isKubeProxyUp ? ["bpfin.cali"] : ["bpfin.cali", "cilium_host", "ovs-system"]
  const device = certain.find((name) => interfaces.includes(name))
  if (device !== undefined) return { rule: "bypassed", device }
  const [sign] = isProven ? [] : findSigns(interfaces)
  return sign && { rule: "bypassed", device: sign.device, unproven: true }
}

/** Returns a clause that follows "because". */
export function describeDrainingProblem(problem: DrainingProblem): string {
  switch (problem.rule) {
    case "starting":
      return "the first probes are on their way"
    case "no-peers":
      return "this node shares no subnet with another live node on that interface"
    case "no-reply":
      return "no node returns its probes: the others lack the table, a switch checks source addresses, a firewall drops untracked output, or the routes to them use another interface"
    case "no-net-admin":
      return "the speaker lacks the capability NET_ADMIN"
    case "no-kernel-support":
      return `the kernel is older than 5.4, or lacks nf_tables or nft_ct, or both nft_dup and xt_TEE (${problem.error})`
    case "failed":
      return problem.error
    case "bypassed":
      if (problem.unproven)
        return `the interface ${problem.device} shows a data plane that can handle Services outside netfilter, and netfilter has seen no client's connection in the last hour`
      return `the interface ${problem.device} shows a data plane that handles Services outside netfilter`
  }
}
