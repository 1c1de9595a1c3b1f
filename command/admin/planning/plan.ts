import { describeAllocationReason } from "../../../decisions/allocation/reasons.ts"
import { poolAnnotation } from "../../../decisions/allocation/request.ts"
import type { ServiceEndpoints, ParsedService, ServiceKey } from "../../../config/objects.ts"
import type { ValidationError } from "../../../config/validation-error.ts"
import { type JsonObject, getObjectAt } from "../../../common/json.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { predictPool } from "../address-sources.ts"
import { applyManifest, isSameObject } from "../manifests/apply.ts"
import { checkNamespace, checkObject } from "../manifests/check-object.ts"
import { type ClusterIpFamilies, applyServiceDefaults, inferClusterFamilies } from "../manifests/complete-service.ts"
import { type ParsedCluster, parseClusterObjects } from "../manifests/parse-objects.ts"
import { getObjectId, formatObjectId, isMetalLBResource, toObjectKey, type ObjectSet } from "../manifests/objects.ts"
import type { Manifest } from "../manifests/parse.ts"
import { AllocationSimulator, type SimulatedReconcile } from "./allocation.ts"
import {
  predictAnnouncements,
  type ActiveConfiguration,
  compileActiveConfig,
  noAnnouncements,
  omitUnresolvedPeers,
} from "./announcements.ts"
import { type AnnouncementChange, compareAnnouncements } from "./announcement-change.ts"
import { describeRestart } from "../health/configuration.ts"
import { listServiceAddresses } from "../../../diagnosis/text.ts"

/** The settings of the Troupe installation that `troupe plan` simulates. */
export interface PlanOptions {
  /** The namespace in which Troupe is installed. */
  readonly installNamespace: string
  readonly loadBalancerClass: string
}

/** The result of `troupe plan`. */
export interface Plan {
  /** True if the API server would accept every object, and the resulting configuration is valid. */
  readonly valid: boolean
  readonly objects: readonly ObjectChange[]
  readonly errors: readonly PlanError[]
  /** The Services that would change if the manifests were applied, sorted by `namespace/name`. */
  readonly services: readonly ServiceChange[]
  /** The number of Services that Troupe manages and that would not change if the manifests were applied. */
  readonly unchanged: number
  readonly notes: readonly string[]
}

interface ObjectChange {
  readonly object: string
  readonly change: "create" | "change" | "none" | "refused"
}

interface PlanError {
  readonly object: string
  readonly field?: string
  readonly text: string
}

/** The predicted changes to the addresses and announcements of one Service. */
export interface ServiceChange {
  readonly service: ServiceKey
  readonly addresses: {
    readonly before: readonly string[]
    readonly after: readonly string[]
    readonly reasons: readonly string[]
  }
  readonly pool?: string
  readonly announcements: AnnouncementChange
  readonly notes: readonly string[]
}

/** Predicts the changes that applying `manifests` to the `present` objects would cause. Does no I/O. */
export function planChanges(present: ObjectSet, manifests: readonly Manifest[], options: PlanOptions): Plan {
  const { installNamespace } = options
  const current = parseClusterObjects(present, installNamespace)
  const allocation = new AllocationSimulator({ ...options, namespace: installNamespace, objects: present })
  const initialErrors = allocation.start(current.services.values(), current.configuration)
  const due = new Set(allocation.settle().flatMap(({ key, verdict }) => (verdict.decision.hasChanged ? [key] : [])))

  const applying = applyAll(present, manifests, installNamespace)
  const { reconciles, refused = initialErrors } = simulateSteps(allocation, applying, installNamespace)

  const planned = parseClusterObjects(applying.objects, installNamespace)
  const before = omitUnresolvedPeers(compileActiveConfig(current, installNamespace))
  const after = omitUnresolvedPeers(compileActiveConfig(planned, installNamespace, before))
  const errors = [...applying.errors, ...toPlanErrors([...after.errors, ...refused], installNamespace)]

  const compare = createComparer(current, before, planned, after, allocation, reconciles, options)
  const keys = [...new Set([...current.services.keys(), ...planned.services.keys()])].sort()
  const changes = keys.flatMap((key) => compare(key) ?? [])
  const startsToWait = ({ service, addresses }: ServiceChange) =>
    addresses.after.length === 0 && isLoadBalancer(planned, service) && !isLoadBalancer(current, service)
  const moving = changes
    .filter((change) => isChange(change) || startsToWait(change))
    .map((change) => withDue(change, due))

  const notes: string[] = []
  if (initialErrors.length > 0)
    notes.push("address assignments cannot be predicted because the cluster's current IPAddressPools are invalid")
  if (before.errors.length > 0)
    notes.push(
      "the cluster's current configuration is invalid, so `troupe plan` cannot tell which nodes currently announce the Services",
    )
  if (after.omissions !== undefined) notes.push(`each speaker ${describeRestart(after.omissions)}`)
  if (current.speakers === "off") notes.push("no speaker Pod was found, so every node is assumed to run one")

  return {
    valid: errors.length === 0,
    objects: applying.changes,
    errors,
    services: moving,
    unchanged: changes.length - moving.length,
    notes: notes.concat(
      applying.notes,
      after.notes,
      findOrderDependence(present, current, applying, allocation, options),
    ),
  }
}

/** Shows the controller one applied object after the other. `refused` has the errors of the last configuration, if any was applied. */
function simulateSteps(allocation: AllocationSimulator, applying: AppliedManifests, installNamespace: string) {
  const reconciles: SimulatedReconcile[] = []
  const existingPools = allocation.pools
  let refused: readonly ValidationError[] | undefined

  for (const { key, object } of applying.steps) {
    if (object["kind"] === "Service") applyService(allocation, key, object, installNamespace)
    else refused = allocation.configure(applying.getConfigurationAfter(key))
    const expectsPools = allocation.pools?.keys().some((name) => !existingPools?.has(name)) ?? false
    reconciles.push(...allocation.settle({ expectsPools }))
  }

  reconciles.push(...allocation.settle())
  return { reconciles, refused }
}

/** The controller and the speakers can find the same error, which is listed once. */
function toPlanErrors(errors: readonly ValidationError[], installNamespace: string): readonly PlanError[] {
  return errors
    .map(({ object, field, text, other }) =>
      omitUndefined<PlanError>({
        object: formatObjectId({ ...object, namespace: installNamespace }),
        field,
        text:
          other === undefined
            ? text
            : `${text} of ${formatObjectId({ ...object, namespace: installNamespace, name: other })}`,
      }),
    )
    .filter(({ object, text }, i, all) => all.findIndex((f) => f.object === object && f.text === text) === i)
}

interface AppliedManifests {
  readonly objects: ObjectSet
  /** One element per applied manifest, in order. Each holds the object as it is after that manifest was applied. */
  readonly steps: readonly { readonly key: string; readonly object: JsonObject }[]
  readonly changes: readonly ObjectChange[]
  readonly errors: readonly PlanError[]
  readonly notes: readonly string[]
  /**
   * Returns the MetalLB configuration that results from applying the manifests up to and including `key`
   * (`Kind namespace/name`).
   */
  readonly getConfigurationAfter: (key: string) => ParsedCluster["configuration"]
}

function applyAll(present: ObjectSet, manifests: readonly Manifest[], installNamespace: string): AppliedManifests {
  const { families, isCertain } = inferClusterFamilies(present)
  const objects = new Map(present)
  const steps: { key: string; object: JsonObject }[] = []
  const changes: ObjectChange[] = []
  const errors: PlanError[] = []
  const notes: string[] = []

  for (const { object: manifest } of manifests) {
    const id = getObjectId(manifest, installNamespace)
    const key = toObjectKey(id)
    const existing = objects.get(key)
    const schemaErrors = [...checkObject(manifest).errors, ...checkNamespace(manifest, installNamespace)]
    for (const { path, text } of schemaErrors)
      errors.push(omitUndefined({ object: formatObjectId(id), field: path || undefined, text }))

    const next = applyDefaults(applyManifest(existing, manifest), families, existing)
    const isUnchanged = existing !== undefined && isSameObject(applyDefaults(existing, families), next)
    if (schemaErrors.length > 0 || isUnchanged) {
      changes.push({ object: formatObjectId(id), change: schemaErrors.length > 0 ? "refused" : "none" })
      continue
    }

    changes.push({ object: formatObjectId(id), change: existing === undefined ? "create" : "change" })
    objects.set(key, next)
    steps.push({ key, object: next })
    if (id.kind === "AddressSource") {
      const { pool, note } = predictPool(next, objects, installNamespace)
      const poolKey = toObjectKey({ ...id, kind: "IPAddressPool" })
      notes.push(note)
      if (pool !== undefined) {
        objects.set(poolKey, pool)
        steps.push({ key: poolKey, object: pool })
      }
    }

    if (!isCertain && getObjectAt(next, "spec")["ipFamilyPolicy"] === "PreferDualStack")
      notes.push(
        `${formatObjectId(id)} prefers dual-stack, but this plan assumes a single-stack cluster. No existing Service has a cluster IP of a second IP family`,
      )
  }

  const isConfiguration = (object: JsonObject) =>
    isMetalLBResource(object) || object["kind"] === "Node" || object["kind"] === "Namespace"
  const getConfigurationAfter = (key: string) => {
    const at = new Map([...present].filter(([, object]) => isConfiguration(object)))
    for (const step of steps) {
      if (isConfiguration(step.object)) at.set(step.key, step.object)
      if (step.key === key) break
    }
    return parseClusterObjects(at, installNamespace).configuration
  }

  return { objects, steps, changes, errors, notes, getConfigurationAfter }
}

const applyDefaults = (object: JsonObject, families: ClusterIpFamilies, before?: JsonObject): JsonObject =>
  object["kind"] === "Service" ? applyServiceDefaults(object, families, before) : object

/** Applies a Service manifest to the allocation simulator. An existing LoadBalancer Service keeps its assigned addresses. */
function applyService(
  allocation: AllocationSimulator,
  key: string,
  object: JsonObject,
  installNamespace: string,
): void {
  for (const service of parseClusterObjects(new Map([[key, object]]), installNamespace).services.values()) {
    const current = allocation.service(service.key)
    if (current === undefined || service.type !== "LoadBalancer") {
      allocation.updateService(service)
      continue
    }
    const { ingress, conditions = service.conditions } = current
    const pool = current.annotations[poolAnnotation]
    const annotations = pool === undefined ? service.annotations : { ...service.annotations, [poolAnnotation]: pool }
    allocation.updateService(omitUndefined({ ...service, ingress, conditions, annotations }))
  }
}

/**
 * Returns a function that compares a Service's addresses and announcements before and after the manifests are applied. That
 * function returns undefined for a Service that Troupe does not manage.
 */
function createComparer(
  current: ParsedCluster,
  before: ActiveConfiguration,
  planned: ParsedCluster,
  after: ActiveConfiguration,
  allocation: AllocationSimulator,
  reconciles: readonly SimulatedReconcile[],
  { loadBalancerClass }: PlanOptions,
): (key: ServiceKey) => ServiceChange | undefined {
  const reconcilesByService = Map.groupBy(reconciles, ({ key }) => key)
  const predict = (
    service: ParsedService | undefined,
    endpoints: ServiceEndpoints | undefined,
    active: ActiveConfiguration,
    { nodes, speakers }: ParsedCluster,
  ) =>
    service ? predictAnnouncements(service, endpoints, active, { nodes, speakers, loadBalancerClass }) : noAnnouncements

  return (key) => {
    const previous = current.services.get(key)
    const written = planned.services.get(key)
    const service = allocation.service(key) ?? written
    if (![previous, service].some((one) => one && (one.type === "LoadBalancer" || one.ingress.length > 0)))
      return undefined
    if ((service?.loadBalancerClass ?? "") !== loadBalancerClass) return undefined

    const assumesEndpoints = previous === undefined && !planned.endpoints.has(key)
    const endpoints = assumesEndpoints ? assumeEndpointsOnAllNodes(key, planned) : planned.endpoints.get(key)
    const old = predict(previous, current.endpoints.get(key), before, current)
    const next = predict(service, endpoints, after, planned)

    const pool = service?.annotations[poolAnnotation]
    const addresses = listAddresses(service)
    return omitUndefined({
      service: key,
      addresses: {
        before: listAddresses(previous),
        after: addresses,
        reasons: listReasons(reconcilesByService.get(key) ?? []),
      },
      pool,
      announcements: compareAnnouncements(old, next),
      notes:
        assumesEndpoints && addresses.length > 0
          ? ["the Service has no endpoints yet, so `troupe plan` assumes a ready endpoint on every node"]
          : [],
    })
  }
}

const listAddresses = (service: ParsedService | undefined): readonly string[] =>
  service === undefined ? [] : listServiceAddresses({ service })

const listReasons = (reconciles: readonly SimulatedReconcile[]): readonly string[] => {
  const changing = reconciles.filter(({ verdict }) => verdict.decision.hasChanged)
  return (changing.length > 0 ? changing : reconciles.slice(-1)).flatMap(({ verdict }) =>
    verdict.reasons.map(describeAllocationReason),
  )
}

function assumeEndpointsOnAllNodes(key: ServiceKey, { nodes }: ParsedCluster): ServiceEndpoints {
  const endpoints = [...nodes.keys()].map((nodeName) => ({ nodeName, addresses: ["192.0.2.1"], ready: true }))
  return { key, endpoints }
}

const isLoadBalancer = ({ services }: ParsedCluster, key: ServiceKey): boolean =>
  services.get(key)?.type === "LoadBalancer"

const isChange = ({ addresses: { before, after }, announcements }: ServiceChange): boolean =>
  before.length !== after.length || before.some((ip, i) => ip !== after[i]) || announcements.changes

function withDue(change: ServiceChange, due: ReadonlySet<ServiceKey>): ServiceChange {
  const note = "the controller will update this Service's address assignment even without your changes"
  return due.has(change.service) ? { ...change, notes: [...change.notes, note] } : change
}

/**
 * Warns about each Service whose address depends on timing.
 * The controller may see the applied manifests one by one or all at once.
 */
function findOrderDependence(
  objects: ObjectSet,
  current: ParsedCluster,
  applying: AppliedManifests,
  stepwise: AllocationSimulator,
  options: PlanOptions,
): readonly string[] {
  const last = applying.steps.findLast(({ object }) => object["kind"] !== "Service")
  if (applying.steps.length < 2) return []

  const other = new AllocationSimulator({ ...options, namespace: options.installNamespace, objects })
  other.start(current.services.values(), current.configuration)
  other.settle()

  if (last !== undefined) other.configure(applying.getConfigurationAfter(last.key))
  for (const { key, object } of applying.steps)
    if (object["kind"] === "Service") applyService(other, key, object, options.installNamespace)
  other.settle()

  return [...new Set([...current.services.keys(), ...other.keys()])].sort().flatMap((key) => {
    const stepwiseAddresses = listAddresses(stepwise.service(key)).join(", ")
    const batchAddresses = listAddresses(other.service(key)).join(", ")
    if (stepwiseAddresses === batchAddresses) return []
    return [
      `the address of Service ${key} depends on timing. It gets ${stepwiseAddresses || "no address"} if the controller sees your manifests one by one, and ${batchAddresses || "no address"} if it sees them all at once`,
    ]
  })
}
