import { listServiceAddresses } from "../../../diagnosis/text.ts"
import { setMaxListeners } from "node:events"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import type { ServiceKey } from "../../../config/objects.ts"
import { combineAttempts, combineParts, isDiagnosisConclusive } from "../../../diagnosis/attempts.ts"
import type { Advice } from "../../../diagnosis/advice.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import { diagnose } from "../../../diagnosis/diagnose.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { DiagnosisInput } from "../../../diagnosis/input.ts"
import { planProbes } from "../../../diagnosis/plan.ts"
import { parseIp } from "../../../protocols/ip.ts"
import { selectCluster, withCluster } from "../connect/cluster.ts"
import { scopeAdvice, scopeFindings } from "../connect/scope.ts"
import { parseServiceName } from "../connect/service-name.ts"
import { checkWebhook } from "../health/read.ts"
import { findServiceFaults, groupServiceFaults } from "../health/services.ts"
import { ListsForbiddenError } from "../manifests/cluster.ts"
import { diagnoseOwnServices } from "../team/diagnose.ts"
import { openTestClient } from "./client.ts"
import { gatherClusterState, type GatheredClusterState } from "./gather.ts"
import { buildDiagnosisIndex, type DiagnosisIndex } from "./diagnosis-index.ts"
import { SpeakerProber } from "./prober.ts"
import type { DiagnoseRequest, DiagnoseResult, TestRun } from "./run.ts"
import { SparedPorts } from "./spared-ports.ts"

/**
 * Checks whether clients can reach the named Service, or each LoadBalancer Service if no name is given.
 * @throws {UserError} if the cluster cannot be read, or the Service or namespace does not exist.
 */
export async function diagnoseServices(name: string | undefined, request: DiagnoseRequest): Promise<DiagnoseResult> {
  const { namespace, from = "here", signal = new AbortController().signal, spared = new SparedPorts() } = request
  const parsedName = name === undefined ? undefined : parseServiceName(name, namespace)
  const client = parseIp(from)
  if (client === undefined && from !== "nodes" && from !== "here")
    throw new UserError(`--from ${from} is not "here", "nodes" or an IP address`)

  setMaxListeners(0, signal)
  const selection = await selectCluster(request)
  const opening = request.probe === false || from !== "here" ? undefined : openTestClient(selection)

  return withCluster(request, async (cluster) => {
    const service = parsedName?.toNamespacedName(cluster.namespace ?? "default")
    const { troupeNamespace: installNamespace, lbClass } = request
    const webhook = request.probe === false ? undefined : checkWebhook(cluster, installNamespace)
    const gather = () => gatherClusterState(cluster, selection, { installNamespace, lbClass, client, service, webhook })

    const run = { request, service, gather, opening, spared, signal }
    const { diagnoses, findings, ...rest } = await testRepeatedly(run).catch((thrown: unknown) => {
      if (thrown instanceof ListsForbiddenError) return diagnoseOwnServices(cluster, run, thrown)
      throw thrown
    })
    return {
      ...rest,
      diagnoses: diagnoses.map((found) => scopeDiagnosis(found, request)),
      findings: scopeFindings(findings, request),
    }
  }).finally(() => void opening?.then((opened) => opened?.close()))
}

/** Tests failing Services again, so that a lost packet, a rollout or a failover is not reported as a lasting failure. */
async function testRepeatedly({ request, service, gather, opening, spared, signal }: TestRun): Promise<DiagnoseResult> {
  const { namespace } = request
  const attempts = new Map<ServiceKey, readonly Diagnosis[]>()
  let findings: readonly HealthFinding[] = []
  let pingProblem: DiagnoseResult["pingProblem"]
  let pending: Set<ServiceKey> | undefined

  do {
    const gathered = await gather()
    const index = buildDiagnosisIndex(gathered)
    pingProblem = gathered.statuses.find(({ nat }) => nat?.ping.problem)?.nat?.ping.problem
    if (namespace !== undefined && !index.hasNamespace(namespace))
      throw new UserError(`Namespace ${namespace} not found.`)

    const keys = (pending ??= new Set(service === undefined ? selectKeys(index, request) : [service]))
    for (const key of keys) attempts.set(key, attempts.get(key) ?? [])

    const testClient = await opening
    const origin = omitUndefined({ isFromNodes: request.from === "nodes", machine: testClient?.machine })
    const prober = new SpeakerProber(gathered.speakers, testClient, spared, signal)

    const tests = [...keys].map(async (key) => {
      const inputs = index.listInputs(key)
      const [input] = inputs
      if (input === undefined && key === service) throw new UserError(`there is no Service ${key}`)
      // Skip a Service that has been deleted since the diagnosis began.
      if (input === undefined) {
        attempts.delete(key)
        keys.delete(key)
        return
      }

      const skipped = findSkipReason(request, gathered, input)
      const earlier = attempts.get(key) ?? []
      const parts: Diagnosis[] = []
      for (const part of inputs)
        parts.push(
          skipped === undefined
            ? await probeAndDiagnose({ ...part, ...origin }, prober, earlier.at(-1))
            : diagnose({ ...part, network: { kind: "skipped", reason: skipped } }),
        )
      const found = combineParts(parts, inputs.slice(1).flatMap(listServiceAddresses))

      const all = [...earlier, found]
      attempts.set(key, all)
      if (skipped !== undefined || isDiagnosisConclusive(all)) keys.delete(key)
      request.onProgress?.(attempts.size - keys.size, attempts.size)
    })
    await Promise.all(tests)

    const unmanaged = [...attempts].flatMap(([key, [first]]) => (first?.state === "unmanaged" ? key : []))
    findings = [...index.findings, ...groupServiceFaults(findServiceFaults(index, unmanaged))]
  } while (pending.size > 0 && !signal.aborted)

  return { diagnoses: [...attempts.values()].map((all) => all.reduce(combineAttempts)), findings, pingProblem }
}

const selectKeys = ({ services }: DiagnosisIndex, { only, namespace }: DiagnoseRequest): Iterable<ServiceKey> =>
  only ?? services.filter((key) => namespace === undefined || key.startsWith(`${namespace}/`))

/** Returns why the network is not probed. A test from the client alone needs no speaker. */
function findSkipReason(
  { probe }: DiagnoseRequest,
  { unreachable }: GatheredClusterState,
  input: DiagnosisInput,
): string | undefined {
  if (probe === false) return "--no-probe"
  return unreachable === undefined || planProbes(input).isClientOnly ? undefined : unreachable
}

function scopeDiagnosis(found: Diagnosis, request: DiagnoseRequest): Diagnosis {
  const scope = (advice: readonly Advice[]) => scopeAdvice(advice, request)
  return { ...found, candidates: scope(found.candidates), fix: scope(found.fix), commands: scope(found.commands) }
}

async function probeAndDiagnose(
  input: DiagnosisInput,
  prober: SpeakerProber,
  previous: Diagnosis | undefined,
): Promise<Diagnosis> {
  const fromState = diagnose(input)
  const { listProbes, isClientOnly } = planProbes(input)
  if (fromState.state === "unmanaged" || (listProbes().size === 0 && !isClientOnly)) return fromState
  return diagnose({ ...input, network: await prober.probe(input, previous) })
}
