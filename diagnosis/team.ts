/** The diagnosis for a user who may read only the Service's own namespace. It can find a fault, but never says "works". */
import { omitUndefined } from "../common/omit-undefined.ts"
import { quoteMessage, quoteName, shell, toSingleLine } from "../common/plain-text.ts"
import { writeRefusedReason } from "../config/cluster-api.ts"
import type { EndpointSliceEntry, ParsedService } from "../config/objects.ts"
import { addressConditionType } from "../decisions/allocation/condition.ts"
import { canServe } from "../decisions/announcement/endpoints.ts"
import { reachableCondition, splitBrainCondition } from "../decisions/service-conditions.ts"
import { buildFailedCheck, buildPassedCheck, buildSkippedCheck, buildUnknownCheck } from "./checks.ts"
import { describeMachine, listClientPorts } from "./connections.ts"
import { summarizeStep, toCauseFields } from "./diagnose.ts"
import { type Diagnosis, type DiagnosisCause, type ServiceCheck, type StepCheck, stepNames } from "./diagnosis.ts"
import type { ClientConnection, DiagnosisInput } from "./input.ts"
import { explainUnbackedPort } from "./steps/ingress.ts"
import { explainMissingEndpoints } from "./steps/unannounced/explain.ts"
import { describeUnreachable, describeUnreliable, formatList, formatPorts, listServiceAddresses } from "./text.ts"

/** An Event about a Service. Anybody who may create Events in its namespace could have written it. */
export interface ServiceEvent {
  readonly atMs: number
  readonly service: string
  readonly uid: string
  readonly type: string
  readonly reason: string
  readonly message: string
}

export interface TeamInput extends Pick<DiagnosisInput, "backedPorts" | "machine"> {
  readonly service: ParsedService
  /** Absent if the EndpointSlices could not be listed. */
  readonly endpoints?: readonly EndpointSliceEntry[]
  /** Oldest first. */
  readonly events: readonly ServiceEvent[]
  /** The connections, or why none was made. */
  readonly connections: readonly ClientConnection[] | string
}

export const unseenText = "your role does not show the pools, the advertisements, the nodes and what the speakers see"

/** By the reason of a condition or an Event. The reports are less exact than a whole diagnosis. */
const reportedCauses = new Map<string, DiagnosisCause>([
  ["NoPools", "no-pools"],
  ["NoClusterIPs", "no-cluster-ip"],
  ["TooFewClusterIPs", "cluster-is-single-stack"],
  ["AddressNotInPool", "address-in-no-pool"],
  ["AddressExcluded", "address-in-no-pool"],
  ["PoolIncompatible", "pool-for-others"],
  ["SharingConflict", "address-taken"],
  ["PortTaken", "port-in-use"],
  ["PoolExhausted", "pool-full"],
  ["AddressOfRouter", "address-of-a-router"],
  ["UnknownPool", "pool-unknown"],
  ["InvalidRequest", "request-invalid"],
  ["InvalidAddresses", "request-invalid"],
  ["AmbiguousPool", "request-invalid"],
  [writeRefusedReason, "status-write-refused"],
  ["NoReply", "arp-unanswered"],
  ["RequestsLost", "arp-requests-lost"],
  ["RepliesLost", "arp-replies-lost"],
  ["NotAnswering", "leader-does-not-reply"],
  ["NoSession", "bgp-session-down"],
  ["GossipSplit", "two-nodes-announce"],
  ["BothAnnounce", "two-nodes-announce"],
])

export function diagnoseAsTeam(input: TeamInput): Diagnosis {
  const { key, type } = input.service
  const empty = { service: key, evidence: [], candidates: [], fix: [], commands: [], warnings: [], untested: [] }
  if (type !== "LoadBalancer")
    return {
      ...empty,
      steps: [],
      checks: [],
      state: "unmanaged",
      line: `${key} is no LoadBalancer: its type is ${type}`,
    }

  const inStep = (step: StepCheck["step"], found: readonly ServiceCheck[]) =>
    found.map((check): StepCheck => ({ ...check, step, message: toSingleLine(check.message) }))
  const checks = [
    ...inStep("address", [checkAddress(input)]),
    ...inStep("endpoints", checkEndpoints(input)),
    ...inStep("found", checkReports(input)),
    ...inStep("client", checkConnections(input)),
    ...inStep("troupe", [buildSkippedCheck({}, unseenText)]),
  ]
  const common = {
    ...empty,
    steps: stepNames
      .filter((step) => checks.some((one) => one.step === step))
      .map((step) => summarizeStep(step, checks)),
    checks: checks.map(({ step, result, message, address, protocol, port }) =>
      omitUndefined<StepCheck>({ step, address, protocol, port, result, message }),
    ),
    warnings: input.events
      .filter((event) => event.type === "Warning")
      .slice(-3)
      .map((event) => `${describeEvent(event)} (last at ${new Date(event.atMs).toISOString()})`),
  }

  const finding = checks.find((check) => check.finding)?.finding
  if (finding !== undefined) return { ...common, state: "broken", ...toCauseFields(finding, true) }
  const open = checks.find(({ result, isSkipped }) => result === "unknown" && !isSkipped)
  const answers = checks.some(({ step, result }) => step === "client" && result === "passed")
  const found = open?.message ?? (answers ? `it answers from ${describeMachine(input)}` : "no fault was found")
  return { ...common, state: "unknown", line: `${key} was not fully tested: ${found}` }
}

const describeEvent = ({ reason, message }: ServiceEvent): string =>
  `the Event ${quoteName(reason)} says ${quoteMessage(message)}`

const askOperator = { text: "Send this output to those who run the cluster" }

function checkAddress({ service, events }: TeamInput): ServiceCheck {
  const addresses = listServiceAddresses({ service })
  const fail = (report: { readonly reason: string }, reason: string, certainty: "certain" | "probable") =>
    buildFailedCheck(
      {},
      {
        cause: reportedCauses.get(report.reason) ?? "address-refused",
        certainty,
        effect: `${service.key} ${addresses.length === 0 ? "has no address" : "does not get what it requests"}`,
        reason,
        measured: reason,
        fix: [
          {
            text: "If the Service requests an address or a pool, check that request",
            run: shell`kubectl -n ${service.namespace} edit service ${service.name}`,
          },
          { text: "Otherwise send this output to those who manage the pools" },
        ],
      },
    )

  const condition = service.conditions?.[addressConditionType]
  if (condition?.status === "False")
    return fail(condition, `its condition says ${quoteMessage(condition.message)}`, "certain")
  if (addresses.length > 0) return buildPassedCheck({}, formatList(addresses))
  // MetalLB writes no condition, and neither does a controller whose writes are refused.
  const event = events.findLast(({ reason }) => reason === "AllocationFailed" || reason === writeRefusedReason)
  if (event !== undefined) return fail(event, describeEvent(event), "probable")
  return buildUnknownCheck({}, "it has no address, and no condition or Event says why")
}

function checkEndpoints({ service, endpoints, backedPorts }: TeamInput): readonly ServiceCheck[] {
  if (endpoints === undefined) return [buildSkippedCheck({}, "the EndpointSlices could not be listed")]
  const addresses = listServiceAddresses({ service })
  const effect = addresses.length === 0 ? `${service.key} cannot answer` : describeUnreachable(service.key, addresses)
  const serving = endpoints.filter(canServe)
  if (serving.length === 0)
    return [buildFailedCheck({}, { ...explainMissingEndpoints({ service, endpoints }), effect })]

  const unbacked = addresses.flatMap((address) =>
    listClientPorts({ service }).flatMap(({ protocol, port }) => {
      const target = { address, protocol, port }
      const cause = explainUnbackedPort({ service, backedPorts }, target)
      return cause === undefined ? [] : buildFailedCheck(target, { ...cause, effect, measured: cause.reason })
    }),
  )
  return [...unbacked, buildPassedCheck({}, `${serving.length} of ${endpoints.length} endpoints ready`)]
}

function checkReports({ service }: TeamInput): readonly ServiceCheck[] {
  return [splitBrainCondition, reachableCondition].flatMap(({ type, status }) => {
    const condition = service.conditions?.[type]
    const cause = reportedCauses.get(condition?.reason ?? "")
    if (condition?.status !== status || cause === undefined) return []
    const reason = `its condition says ${quoteMessage(condition.message)}`
    const effect = describeUnreliable(service.key, listServiceAddresses({ service }))
    return buildFailedCheck({}, { cause, certainty: "probable", effect, reason, measured: reason, fix: [askOperator] })
  })
}

/** A refusal comes from the address. Silence may be the fault of this machine's own network. */
function checkConnections(input: TeamInput): readonly ServiceCheck[] {
  const { service, connections } = input
  if (typeof connections === "string") return [buildSkippedCheck({}, connections)]
  const byTarget = Map.groupBy(connections, ({ address, protocol, port }) => `${address} ${protocol} ${port}`)
  return [...byTarget.values()].flatMap((all) =>
    all.slice(0, 1).map(({ address, protocol, port }) => {
      const target = { address, protocol, port }
      const name = `${formatPorts([target])} of ${address}`
      const { accepted = [], refused = [] } = Object.groupBy(all, ({ outcome }) => outcome)
      if (accepted.length === all.length) return buildPassedCheck(target, `${name} answers`)
      const share = `${all.length - accepted.length} of ${all.length} attempts from ${describeMachine(input)}`
      if (refused.length === 0) return buildUnknownCheck(target, `${share} get no answer from ${name}`)

      return buildFailedCheck(target, {
        cause: "client-cannot-connect",
        certainty: "probable",
        effect: (accepted.length > 0 ? describeUnreliable : describeUnreachable)(service.key, [address]),
        reason: `${formatPorts([target])} is refused`,
        measured: `${share} fail at ${name}`,
        candidates: [
          { text: "A Pod does not listen on the Service's targetPort" },
          { text: "A firewall rejects the port" },
        ],
        fix: [{ text: "Compare the Service's targetPort with the port on which the Pods listen" }],
      })
    }),
  )
}
