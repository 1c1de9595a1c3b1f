import { isDeepStrictEqual } from "node:util"
import type { ServiceKey } from "../../../config/objects.ts"
import { findAddressWarnings } from "../../../diagnosis/address-warnings.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { findIgnoredRequests } from "../../../diagnosis/ignored.ts"
import { listConflicts } from "../../../diagnosis/routes.ts"
import { formatList, listServiceAddresses } from "../../../diagnosis/text.ts"
import type { DiagnosisIndex } from "../diagnose/diagnosis-index.ts"
import type { DiagnosisInput } from "../../../diagnosis/input.ts"
import { findLeftover } from "../../../diagnosis/steps/announced.ts"
import { explainUnbackedPort } from "../../../diagnosis/steps/ingress.ts"
import { hasUnknownSessions, suggestMetricsAccess } from "../../../diagnosis/steps/metallb/reports.ts"
import { findAbsence } from "../../../diagnosis/steps/troupe.ts"

/** What is wrong with one Service. `line` names it, and `reason` does not. */
export interface ServiceFault extends Pick<HealthFinding, "kind" | "result" | "fix"> {
  readonly service: ServiceKey
  readonly line: string
  readonly reason: string
}

/** Diagnoses the Services without probes. */
export function findServiceFaults(
  { listInputs }: DiagnosisIndex,
  keys: readonly ServiceKey[],
): readonly ServiceFault[] {
  // The parts of a Service may have the same fault.
  const isFirst = ({ reason }: ServiceFault, index: number, all: readonly ServiceFault[]) =>
    all.findIndex((other) => other.reason === reason) === index
  return keys.flatMap((service) => listInputs(service).flatMap(findFaults).filter(isFirst))
}

function findFaults(input: DiagnosisInput): readonly ServiceFault[] {
  const service = input.service.key
  if (findAbsence(input) !== undefined) return []
  const { state, line, reason = "", cause, fix } = diagnose(input)

  const ignored = findIgnoredRequests(input).flatMap((request): readonly ServiceFault[] =>
    request.isForTroupe
      ? [
          {
            kind: "service-ignored",
            result: "warning",
            service,
            line: `${service}: ${request.message}`,
            reason: request.message,
            fix: request.fix,
          },
        ]
      : [],
  )

  if (cause === "no-endpoint") return [toIdleFault(service), ...findContested(input), ...ignored]
  // A crash loop has a finding of its own.
  if (state === "broken" && cause !== "speaker-crashes") {
    const kind = listServiceAddresses(input).length === 0 ? "service-waiting" : "service-broken"
    return [{ kind, result: "failed", service, line, reason, fix }, ...ignored]
  }
  return [
    ...(state === "unknown" ? findDoubts(input) : []),
    ...findUnbacked(input),
    ...findUnused(input),
    ...findConflicts(input),
    ...findContested(input),
    ...ignored,
  ]
}

const findContested = (input: DiagnosisInput): readonly ServiceFault[] =>
  findAddressWarnings(input).map(({ message: reason, fix }) => {
    const service = input.service.key
    return { kind: "address-in-use", result: "warning", service, line: `${service}: ${reason}`, reason, fix }
  })

const findConflicts = ({ service: { key: service }, announced }: DiagnosisInput): readonly ServiceFault[] =>
  listConflicts(announced).map((reason) => {
    const fix = [{ text: "Give both the same value, or let only one of them select the Service" }]
    return { kind: "advertisements-conflict", result: "warning", service, line: `${service}: ${reason}`, reason, fix }
  })

/** Such a Service is announced, because it has endpoints, and kube-proxy refuses every connection. */
function findUnbacked(input: DiagnosisInput): readonly ServiceFault[] {
  const { key: service, ports } = input.service
  const [address] = listServiceAddresses(input)
  if (input.endpoints.length === 0 || input.backedPorts.length > 0 || !address || !ports[0]) return []
  const { reason = "", fix } = explainUnbackedPort(input, { address, ...ports[0] }) ?? {}
  return [
    { kind: "service-idle", result: "warning", service, line: `${service}: ${reason}`, reason, ...(fix && { fix }) },
  ]
}

/** Only a probe can show that a client needs the advertisement. */
function findUnused(input: DiagnosisInput): readonly ServiceFault[] {
  const leftover = findLeftover(input)
  if (leftover === undefined) return []
  const service = input.service.key
  const { message: reason, fix } = leftover
  return [{ kind: "advertisement-unused", result: "warning", service, line: `${service}: ${reason}`, reason, fix }]
}

/** Reports a Service whose announcement is only computed, or whose BGP sessions are unknown. */
function findDoubts(input: DiagnosisInput): readonly ServiceFault[] {
  if (input.isConfirmed && !hasUnknownSessions(input)) return []
  const service = input.service.key
  const reason = input.isConfirmed ? "the state of the BGP sessions is unknown" : "no speaker confirms the announcement"
  const fix = suggestMetricsAccess(input)
  return [{ kind: "unchecked", result: "unknown", service, line: `${service}: ${reason}`, reason, fix }]
}

/** A Service without any endpoint is only a warning, because its workload may be scaled to zero on purpose. */
export function toIdleFault(service: ServiceKey): ServiceFault {
  const reason = "not announced, because there are no endpoints"
  const fix = [
    { text: "Unless the workload is scaled to zero on purpose, check that spec.selector matches running Pods" },
    { text: "If the Service has no selector, check the program that should write its EndpointSlices" },
  ]
  return { kind: "service-idle", result: "warning", service, line: `${service}: ${reason}`, reason, fix }
}

/** Makes one finding of the Services that have the same fault. */
export const groupServiceFaults = (faults: readonly ServiceFault[]): readonly HealthFinding[] =>
  [...Map.groupBy(faults, ({ reason }) => reason).values()].flatMap((all) => {
    const services = all.map(({ service }) => service)
    const names = formatList(services, 3)
    return all.slice(0, 1).map(({ kind, result, fix = [], line, reason }) => {
      const shared =
        result === "failed" ? `${all.length} Services are broken because ${reason} (${names})` : `${names}: ${reason}`
      const finding = { kind, result, fix, services, message: all.length === 1 ? line : shared }
      const fixes = new Map(all.map((fault) => [fault.service, fault.fix ?? []]))
      if (fixes.values().every((other) => isDeepStrictEqual(other, fix))) return finding
      return { ...finding, fixes }
    })
  })
