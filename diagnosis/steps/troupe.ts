import type { DiagnosisCause, ServiceCheck } from "../diagnosis.ts"
import type { HealthFinding } from "../health-finding.ts"
import type { DiagnosisInput } from "../input.ts"
import type { ProbePlan } from "../plan.ts"
import { buildFailedCheck, buildPassedCheck, buildSkippedCheck, buildUnknownCheck } from "../checks.ts"
import { describeUnreachable, formatList, listServiceAddresses, pluralize } from "../text.ts"

/** Returns the finding that the part which the Service needs now is not installed. Another program may do that work. */
export const findAbsence = (input: DiagnosisInput): HealthFinding | undefined =>
  input.findings.find(
    ({ kind }) => kind === "not-installed" || (kind === "controller-only" && listServiceAddresses(input).length > 0),
  )

/** Checks the parts of Troupe that the Service needs now: a controller until it has an address, and then speakers. */
export function checkTroupe(input: DiagnosisInput, { announcers, leader }: ProbePlan): readonly ServiceCheck[] {
  const { service, findings, runningSpeakers, controller } = input
  const absence = findAbsence(input)
  if (absence !== undefined)
    return [{ ...buildUnknownCheck({}, absence.message, { fix: absence.fix ?? [] }), report: absence }]

  const addresses = listServiceAddresses(input)
  const missing = findings.find(({ kind }) => kind === (addresses.length === 0 ? "no-controller" : "no-speaker"))
  if (missing?.result === "failed")
    return addresses.length === 0
      ? fail(missing, "controller-does-not-run", `${service.key} has no address`)
      : fail(missing, "no-speaker", describeUnreachable(service.key, addresses))

  const near = findings.filter(({ nodes }) => nodes?.some((node) => announcers.includes(node)))
  const denied = near.find(({ kind, nodes }) => kind === "no-net-raw" && nodes?.includes(leader ?? ""))
  if (denied !== undefined) return fail(denied, "leader-does-not-reply", describeUnreachable(service.key, addresses))

  const crashes = near
    .filter(({ kind }) => kind === "speaker-crashes")
    .flatMap((crash) => fail(crash, "speaker-crashes", `${service.key} is unstable at ${formatList(addresses)}`))
  // Such a node may still pass the probes, but it no longer follows changes.
  const stale = near.filter(({ kind }) => ["node-down", "kube-proxy-down", "api-unreachable"].includes(kind))
  const faults = [...crashes, ...stale.map((report) => ({ ...buildUnknownCheck({}, report.message), report }))]
  if (faults.length > 0) return faults

  if (runningSpeakers === undefined) return [buildSkippedCheck({}, "the speaker Pods cannot be listed")]
  const controllers = { runs: "a controller", "does-not-run": "no controller", "not-known": "perhaps a controller" }
  return [buildPassedCheck({}, `running: ${pluralize(runningSpeakers, "speaker")} and ${controllers[controller]}`)]
}

function fail(report: HealthFinding, cause: DiagnosisCause, effect: string): readonly ServiceCheck[] {
  const { message, fix = [] } = report
  const finding = { cause, effect, reason: message, measured: message, fix, isPast: cause === "speaker-crashes" }
  return [{ ...buildFailedCheck({}, finding), report }]
}
