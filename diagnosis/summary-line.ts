/** One-line descriptions of why a Service fails. They appear in `troupe diagnose`, Kubernetes Events and Service conditions. */

/** The two parts of a one-line description of a Service's failure: the effect on clients, and the cause. */
export interface FailureSummary {
  readonly effect: string
  readonly reason: string
}

/** Describes ARP or NDP replies that get lost. `isCertain` is true if the announcing node has confirmed that it sent them. */
export const summarizeLostReplies = (
  service: string,
  address: string,
  leader: string,
  isCertain: boolean,
): FailureSummary => ({
  effect: `${service} does not answer at ${address}`,
  reason: `the ${getNeighborProtocol(address)} replies from ${leader} are ${isCertain ? "" : "probably "}lost in transit`,
})

/** Describes ARP or NDP requests that do not reach the announcing node. */
export const summarizeLostRequests = (service: string, address: string, leader: string): FailureSummary => ({
  effect: `${service} does not answer at ${address}`,
  reason: `the ${getNeighborProtocol(address)} requests to ${leader} are lost in transit`,
})

/** Summarizes the failure in which the announcing node, `leader`, receives ARP or NDP requests but does not answer them. */
export const summarizeSilentLeader = (service: string, address: string, leader: string): FailureSummary => ({
  effect: `${service} does not answer at ${address}`,
  reason: `${leader} receives the ${getNeighborProtocol(address)} requests but does not answer them`,
})

/** Returns the protocol that resolves the address: ARP for IPv4, NDP for IPv6. */
export const getNeighborProtocol = (address: string): "ARP" | "NDP" => (address.includes(":") ? "NDP" : "ARP")

/** Formats the summary line of a broken Service. */
export const formatSummaryLine = ({ effect, reason }: FailureSummary): string => `${effect}: ${reason}`
