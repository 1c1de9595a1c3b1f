import type { DiagnosisCause, DiagnosisFinding } from "./diagnosis.ts"
import { suggestDrain } from "./drain-advice.ts"
import { selectPathFindings } from "./findings.ts"
import type { HealthFinding } from "./health-finding.ts"
import type { DiagnosisInput } from "./input.ts"

interface Explanation {
  readonly kind: HealthFinding["kind"]
  /** The observed failures that this fault can cause. */
  readonly explains: readonly DiagnosisCause[]
  /** Absent if the observed failure keeps its code. */
  readonly cause?: DiagnosisCause
  /** For a finding that has no fix of its own. */
  readonly advice?: string
  readonly describe: (node: string) => string
}

const unserved = ["node-drops-traffic", "node-refuses-traffic", "udp-port-closed"] as const
const unanswered = ["arp-requests-lost", "arp-unanswered"] as const

/** The most specific fault comes first. */
const explanations: readonly Explanation[] = [
  {
    kind: "forwarding-off",
    explains: ["node-drops-traffic", "pool-outside-node-subnets", "dns-unanswered", "client-cannot-connect"],
    cause: "forwarding-off",
    describe: (node) => `IP forwarding is off on ${node}`,
  },
  {
    kind: "node-not-forwarding",
    explains: ["endpoints-unreachable-from-node"],
    cause: "forwarding-off",
    describe: (node) => `IP forwarding is off on ${node}, so no other node reaches its Pods`,
  },
  {
    kind: "address-conflict",
    explains: ["client-requests-lost", "dns-unanswered"],
    cause: "address-used-by-another-host",
    describe: (node) => `${node} has seen another host claim the address`,
  },
  {
    kind: "kube-proxy-down",
    explains: unserved,
    cause: "kube-proxy-down",
    describe: (node) => `kube-proxy on ${node} fails its health check`,
  },
  {
    kind: "api-unreachable",
    explains: [...unserved, ...unanswered, "two-nodes-announce", "client-requests-lost", "router-has-no-route"],
    cause: "speaker-without-api",
    advice: "Restore the node's connection to the API server: check firewalls, routes and the load balancer before it",
    describe: (node) => `the speaker on ${node} has lost the API server, and acts on old data`,
  },
  {
    kind: "frr-not-applied",
    explains: ["router-has-no-route"],
    advice: "Check the log of FRR on that node",
    describe: (node) => `FRR on ${node} has not applied the configuration`,
  },
  {
    kind: "node-down",
    explains: [
      ...unserved,
      ...unanswered,
      "segment-split",
      "endpoint-node-unreachable",
      "endpoints-silent",
      "some-endpoints-silent",
    ],
    cause: "node-not-ready",
    advice: "Find out why with kubectl describe node",
    describe: (node) => `Kubernetes reports ${node} as down`,
  },
]

/** Finds a fault that an announcing node reports for this very Service. It may be why a client gets no answer. */
export const findServiceReport = (input: DiagnosisInput, announcers: readonly string[]): HealthFinding | undefined =>
  selectPathFindings(input).find(({ services, nodes }) => services && nodes?.some((node) => announcers.includes(node)))

/** Replaces the guesses about a failure with a fault that was reported for one of the `suspects`, if one can explain it. */
export function preferReported(
  input: DiagnosisInput,
  finding: DiagnosisFinding,
  suspects: readonly string[],
): DiagnosisFinding {
  if (finding.certainty !== "probable") return finding
  const reports = selectPathFindings(input)
  for (const { kind, explains, cause = finding.cause, advice, describe } of explanations) {
    if (!explains.includes(finding.cause)) continue

    for (const report of reports) {
      const node = report.kind === kind ? report.nodes?.find((name) => suspects.includes(name)) : undefined
      if (node === undefined) continue

      const { message, fix = advice ? [{ text: advice }] : [] } = report
      return {
        ...finding,
        cause,
        reason: describe(node),
        evidence: [message],
        report,
        candidates: [],
        fix: kind === "node-down" || kind === "kube-proxy-down" ? [...suggestDrain(input, node), ...fix] : fix,
        commands: [],
      }
    }
  }
  return finding
}
