import type { ParsedService, ServiceEndpoints, ServiceKey } from "../../../config/objects.ts"
import { findAnnotationWarnings } from "../../../diagnosis/annotations.ts"
import { findIgnoredRequests } from "../../../diagnosis/ignored.ts"
import type { DiagnosisInput } from "../../../diagnosis/input.ts"
import { planProbes } from "../../../diagnosis/plan.ts"
import { checkAddress } from "../../../diagnosis/steps/address.ts"
import { checkAnnounced } from "../../../diagnosis/steps/announced.ts"
import { deduplicate, listServiceAddresses } from "../../../diagnosis/text.ts"
import { collectWarnings } from "../../../diagnosis/warnings.ts"
import { buildDiagnosisIndex, type DiagnosisIndex } from "../diagnose/diagnosis-index.ts"
import type { ClusterState } from "../health/cluster-state.ts"
import type { ObjectSet } from "../manifests/objects.ts"
import type { ClusterSide } from "./risks.ts"

type Options = Pick<ClusterState, "installNamespace" | "loadBalancerClass"> & { readonly nowMs?: number }

/** A cluster to diagnose, whose Services and endpoints may differ from its objects. */
interface PlannedState extends Pick<ClusterSide, "cluster" | "active"> {
  readonly objects: ObjectSet
  readonly getService: (key: ServiceKey) => ParsedService | undefined
  readonly getEndpoints: (key: ServiceKey) => ServiceEndpoints | undefined
}

/** Returns a lookup of what `troupe diagnose` says of a Service without packets and without the daemons' reports. */
export function createDiagnoser(state: PlannedState, options: Options): (key: ServiceKey) => readonly string[] {
  let index: DiagnosisIndex | undefined
  return (key) => {
    const service = state.getService(key)
    if (service === undefined) return []
    // Nobody knows what the daemons make of an invalid configuration, and its errors say more.
    if (state.active.errors.length > 0) return findAnnotationWarnings(service)
    index ??= buildIndex(state, options)
    return deduplicate(index.listInputs(key).flatMap((input) => listFindings({ ...input, findings: [] })))
  }
}

function buildIndex({ objects, cluster, getService, getEndpoints }: PlannedState, options: Options): DiagnosisIndex {
  const { installNamespace, loadBalancerClass, nowMs = Date.now() } = options
  const mapServices = <T>(get: (key: ServiceKey) => T | undefined) =>
    new Map(
      cluster.services.keys().flatMap((key) => [get(key)].flatMap((value) => (value ? [[key, value] as const] : []))),
    )
  return buildDiagnosisIndex(
    {
      // The Pods and the reports describe the present.
      objects: new Map(objects.entries().filter(([, { kind }]) => kind === "Service" || kind === "ConfigMap")),
      parsed: { ...cluster, services: mapServices(getService), endpoints: mapServices(getEndpoints) },
      installNamespace,
      loadBalancerClass,
      nowMs,
      hasController: true,
      statuses: [],
      silent: new Map(),
    },
    "shortlist",
  )
}

function listFindings(input: DiagnosisInput): readonly string[] {
  const ignored = findIgnoredRequests(input).flatMap(({ isForTroupe, message }) => (isForTroupe ? message : []))
  if (input.service.type !== "LoadBalancer" || input.allocation.kind === "other-class") return ignored
  // The plan itself says why a Service is pending, or does not get what it requests.
  const checks =
    listServiceAddresses(input).length > 0
      ? [...checkAddress(input).filter(({ address }) => address), ...checkAnnounced(input, planProbes(input))]
      : []
  const faults = checks.flatMap(({ result, finding }) => (result === "failed" && finding) || [])
  return [...faults.map(({ effect, reason }) => `${effect}: ${reason}`), ...collectWarnings(input, []), ...ignored]
}
