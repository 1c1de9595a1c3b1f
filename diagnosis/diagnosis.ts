import type { ServiceKey } from "../config/objects.ts"
import type { AnnouncementProtocol } from "../decisions/announcement/transition.ts"
import type { Advice } from "./advice.ts"
import type { HealthFinding } from "./health-finding.ts"
import type { CheckOutcome, CheckResult, CheckSummary } from "./summary.ts"

/** The diagnosis of one Service. This is the JSON output of `troupe diagnose`. */
export interface Diagnosis {
  readonly service: ServiceKey
  readonly state: CheckSummary["state"] | "unmanaged"
  /** The verdict, in one sentence. */
  readonly line: string
  /** A code for the cause of the Service's failure. Set if the Service is `broken`, as are `reason` and `certainty`. */
  readonly cause?: DiagnosisCause
  /** The cause of the failure, as a short phrase. Services with the same `reason` are reported together. */
  readonly reason?: string
  /** How certain the cause is. `probable` means that another cause would give the same observations. */
  readonly certainty?: "certain" | "probable"
  /** The check results, grouped into steps that follow a client's packet from address assignment to the return path. */
  readonly steps: readonly DiagnosisStep[]
  readonly checks: readonly (CheckOutcome & CheckSubject & { readonly step: StepName })[]
  /** Further observations that support the diagnosis, as complete sentences. */
  readonly evidence: readonly string[]
  /** Possible explanations that the probes cannot distinguish, each with an optional command that helps to confirm it. */
  readonly candidates: readonly Advice[]
  readonly fix: readonly Advice[]
  /** Shell commands that the user can run to investigate the Service's failure, each with an optional description. */
  readonly commands: readonly Advice[]
  /** Current problems that do not break this Service, followed by those that have recurred. */
  readonly warnings: readonly string[]
  /** One sentence about recent changes that are over. */
  readonly past?: string
  /** Names the command's machine if it gets no answer, although no fault was found on its path. */
  readonly unreachedFrom?: string
  /** True if the state is `unknown` only because no port has answered: no test of its ports expects an answer. */
  readonly silent?: true
  /** True if a node served only some of the test connections, even if the verdict is `works`. */
  readonly unsteady?: true
  /** What the verdict `works` does not cover, as complete sentences. */
  readonly untested: readonly string[]
  readonly skippedReason?: string
  /** Set if MetalLB serves the Service, so that no node has probed it. `some` means that other nodes run Troupe. */
  readonly metallb?: "all" | "some"
}

/** The combined result of the checks in one step of a diagnosis, such as `address` or `endpoints`. */
export interface DiagnosisStep {
  readonly step: StepName
  readonly result: CheckResult
  readonly text: string
}

/**
 * The steps of a diagnosis, from Troupe's own health to a real client's connection.
 * The step `found` checks that clients can find the announcing node by ARP, NDP or a router's route.
 */
export const stepNames = [
  "troupe",
  "address",
  "announced",
  "found",
  "ingress",
  "endpoints",
  "return-path",
  "client",
] as const
/** The name of one step of a diagnosis, such as `address` or `endpoints`. */
export type StepName = (typeof stepNames)[number]

/** The address, port and node that a diagnostic check tested. An absent field means all addresses, ports or nodes. */
export interface CheckSubject {
  readonly address?: string
  readonly protocol?: string
  readonly port?: number
  readonly node?: string
  /** The BGPPeer through which the check was sent. */
  readonly peer?: string
  /** The address or prefix of the only clients to which the result applies. */
  readonly client?: string
}

/** The result of one diagnostic check, with the address, port and node that it applies to. */
export interface ServiceCheck extends CheckOutcome, CheckSubject {
  /** The explanation of the failure. It is set only if the check failed. */
  readonly finding?: DiagnosisFinding
  /** The protocol whose clients alone the check concerns. A check with a `peer` concerns BGP. */
  readonly via?: AnnouncementProtocol
  /** The reported fault that `message` states. No warning repeats it. */
  readonly report?: HealthFinding
  /** What the user can do about an `unknown` result. */
  readonly advice?: Partial<Pick<Diagnosis, "candidates" | "fix" | "commands">>
  /** True if the result is `unknown` only because a node is no client. A client's connection settles it. */
  readonly needsClient?: boolean
  /** True if the result is `unknown` because the test could not run. Its message says nothing about the Service. */
  readonly isSkipped?: boolean
  /** True if the message stays as a warning once a connection has settled the check. */
  readonly isWarning?: boolean
  /** True if the result is `unknown` because the command's machine gets no answer, and may not be meant to get one. */
  readonly isUnreached?: boolean
  /** True if the command's machine has no route in the IP family of the address. */
  readonly isUnrouted?: boolean
  /** True if the check passed because a datagram arrived, although nothing answered. */
  readonly isOneWay?: boolean
  /** True if the result is `unknown` only because no port has answered. */
  readonly isSilent?: boolean
}

export type StepCheck = ServiceCheck & { readonly step: StepName }

/** The explanation of a failed check. */
export interface DiagnosisFinding
  extends Pick<Diagnosis, "certainty" | "fix">,
    Partial<Pick<Diagnosis, "evidence" | "candidates" | "commands">> {
  readonly cause: DiagnosisCause
  /** How the failure affects clients, as a statement about the Service, such as `default/web does not answer at 192.0.2.200`. */
  readonly effect: string
  /** The cause of the failure, worded as one clause. If the evidence does not prove the cause, the text says "probably". */
  readonly reason: string
  /** A description of the observation that caused the check to fail. */
  readonly measured: string
  /** True if the fault spares some connections, and `effect` says so. A connection that succeeds does not refute it. */
  readonly isPartial?: boolean
  /** True if the finding rests on recent events, and not on the present state. */
  readonly isPast?: boolean
  /** True if the finding rests on a report that may be out of date. A connection that succeeds refutes it. */
  readonly mayBeStale?: boolean
  /** The nodes whose reported faults could explain the failure. The default is the check's node, or all announcing nodes. */
  readonly suspects?: readonly string[]
  /** For a client's failure, the steps whose failures could cause it. The default is all. */
  readonly explainedBy?: readonly StepName[]
  /** The reported fault that `evidence` quotes. No warning repeats it. */
  readonly report?: HealthFinding
  /** True if `evidence` names the annotations that the controller ignores. No warning repeats them. */
  readonly hasIgnoredAnnotations?: boolean
  /** The BGP sessions that `reason` names as down. No warning repeats them. */
  readonly sessions?: readonly { readonly node: string; readonly peer: string }[]
}

/** The cause of a failed diagnostic check, with the evidence and the suggested fix. */
export type CauseExplanation = Omit<DiagnosisFinding, "effect" | "measured">

/** The cause of a Service's failure, as a stable identifier for scripts and alerts. `docs/reference/diagnose.md` lists all causes. */
export type DiagnosisCause = (typeof diagnosisCauses)[number]

/** The identifiers of all failure causes that `troupe diagnose` can report, grouped by diagnosis step. */
export const diagnosisCauses = [
  // Failures in which the Service has no usable address:
  "no-pools",
  "pools-invalid",
  "pool-full",
  "address-of-a-router",
  "source-has-no-address",
  "pool-unknown",
  "pool-lacks-family",
  "resource-in-wrong-namespace",
  "other-load-balancer",
  "address-of-a-node",
  "pool-for-others",
  "pool-not-automatic",
  "address-in-no-pool",
  "address-taken",
  "address-claimed",
  "restore-incomplete",
  "port-in-use",
  "shared-address-other-pods",
  "request-invalid",
  "request-ignored",
  "address-refused",
  "cluster-is-single-stack",
  "no-cluster-ip",
  "controller-does-not-run",
  "controller-does-not-write",
  "status-write-refused",
  // The following causes mean that no node announces the Service, or that the announcement keeps changing.
  "no-speaker",
  "speaker-crashes",
  "speaker-without-api",
  "configuration-not-in-force",
  "no-endpoint-ready",
  "no-endpoint",
  "no-local-endpoint",
  "pool-not-advertised",
  "advertisement-for-other-services",
  "advertisement-for-no-node",
  "advertisements-conflict",
  "aggregate-from-other-nodes",
  "shared-address-and-service-selectors",
  "node-excluded",
  "node-network-unavailable",
  "node-out-of-service",
  "node-drained",
  "node-in-other-subnet",
  "interface-missing",
  "announcement-flaps",
  "no-bgp-peer",
  // Failures in which a BGP session is down:
  "bgp-wrong-as",
  "bgp-wrong-password",
  "bgp-password-missing",
  "bgp-password-unexpected",
  "bgp-port-closed",
  "bgp-filtered",
  "bgp-no-route-to-router",
  "bgp-router-silent",
  "bgp-shut-down-by-router",
  "bgp-refused-by-router",
  "bgp-not-agreed",
  "bgp-hold-timer",
  "bgp-prefix-limit",
  "bgp-bfd-down",
  "bgp-protocol-error",
  "bgp-source-address-missing",
  "bgp-peer-unresolved",
  "bgp-session-down",
  "bgp-family-missing",
  // The following causes explain why ARP, NDP or routing fails to deliver traffic to the announcing node.
  "interface-down",
  "interface-is-port",
  "interface-unusable",
  "interface-in-other-subnet",
  "address-is-broadcast",
  "bgp-pool-in-node-subnet",
  "arp-unanswered",
  "arp-requests-lost",
  "arp-broadcasts-lost",
  "arp-replies-lost",
  "segment-split",
  "leader-does-not-reply",
  "two-nodes-announce",
  "address-used-by-another-host",
  "node-kernel-answers",
  "node-proxies-arp",
  "router-has-no-route",
  "router-does-not-forward",
  // The following causes explain why traffic to or from an announced Service is lost or rejected.
  "reverse-path-filter",
  "no-return-route",
  "node-not-ready",
  "forwarding-off",
  "kube-proxy-down",
  "node-drops-traffic",
  "node-refuses-traffic",
  "some-connections-fail",
  "large-packets-lost",
  "endpoints-refuse",
  "some-endpoints-refuse",
  "endpoints-silent",
  "some-endpoints-silent",
  "endpoints-unreachable-from-node",
  "endpoint-node-unreachable",
  "port-has-no-endpoints",
  "udp-port-closed",
  "dns-unanswered",
  "several-interfaces-answer",
  "pool-outside-node-subnets",
  "client-not-in-source-ranges",
  "client-requests-lost",
  "client-reaches-wrong-node",
  "client-handshake-stalls",
  "client-replies-lost",
  "client-cannot-connect",
] as const
