import { formatTimestamp } from "../../../common/timestamp.ts"
import type { ServiceStatusWrite, WriteOutcome } from "../../../config/cluster-api.ts"
import type { ServiceCondition, ServiceKey } from "../../../config/objects.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { parseIp } from "../../../protocols/ip.ts"
import type { ApiClient } from "../connection/api-client.ts"
import type { ApiFailure } from "../connection/failure.ts"
import { asString, asObjectArray, asStringMap } from "../../../common/json.ts"
import { isVersionAtLeast, getUid, getResourceVersion } from "../connection/metadata.ts"
import { type Time } from "../connection/time.ts"
import { hasIngressOwner, isPlainEntry } from "../watch/parse/service.ts"
import { type Condition, type Service, findCondition } from "../../objects.ts"
import { type ObjectRequest, requestObject } from "../connection/requests.ts"
import { defineCollection } from "../connection/collections.ts"

/**
 * Writes a Service's addresses and annotations with one PUT on `services/status`, because RBAC does not let the controller update
 * `services`. The PUT fails if the Service has changed since the addresses were chosen.
 */
export function createStatusWriter(cluster: ApiClient, time: Time, getCached: (key: string) => Service | undefined) {
  // The Services as returned by our own writes. Each is kept until the watch delivers the same or a newer version.
  const written = new Map<string, Service>()

  async function write(desired: ServiceStatusWrite): Promise<WriteOutcome> {
    const current = await read(desired)
    if ("kind" in current) return current
    if (getUid(current.object) !== desired.uid) return { kind: "gone" }
    if (getResourceVersion(current.object) !== desired.resourceVersion) return { kind: "conflict" }
    return put(desired.key, withServiceStatus(current.object, desired, time.wallMs()))
  }

  function request(key: ServiceKey, fields: ObjectRequest<"Service">) {
    const [namespace = "", name = ""] = key.split("/")
    return requestObject(cluster, defineCollection("v1", "services", "Service", namespace), { ...fields, name })
  }

  async function put(key: ServiceKey, body: Service): Promise<WriteOutcome> {
    const response = await request(key, { verb: "update", subresource: "status", body })
    if (!response.ok) return toWriteOutcome(response.error)
    if (!response.value.metadata) return { kind: "failed", message: "the API server's response is not a Service" }
    // Remember the updated Service, unless the watch has already delivered this version or a newer one.
    const cached = getCached(key)
    if (
      cached !== undefined &&
      getUid(cached) === getUid(response.value) &&
      !isVersionAtLeast(getResourceVersion(cached), getResourceVersion(response.value))
    )
      written.set(key, response.value)
    return { kind: "written", resourceVersion: getResourceVersion(response.value) }
  }

  /** Returns the newest known version of a Service: the cached one or, if the cache lags, the response to our last write. */
  const getNewest = (key: ServiceKey): Service | undefined => written.get(key) ?? getCached(key)

  async function read({
    key,
    resourceVersion,
  }: ServiceStatusWrite): Promise<{ readonly object: Service } | WriteOutcome> {
    const candidates = [written.get(key), getCached(key)].filter((object) => object !== undefined)
    const match = candidates.find((object) => getResourceVersion(object) === resourceVersion) ?? candidates.at(-1)
    if (match !== undefined) return { object: match }
    const fetched = await request(key, { verb: "get" })
    return fetched.ok ? { object: fetched.value } : toWriteOutcome(fetched.error)
  }

  return {
    write,
    getNewest,
    /** Updates only the status conditions of a Service. Pass the Service as returned by `getNewest`. */
    writeConditions: (key: ServiceKey, service: Service, conditions: Conditions): Promise<WriteOutcome> =>
      put(key, withStatusFields(service, { conditions: withConditions(service, conditions, time.wallMs()) })),
    /** Handles a watch event. `object` is undefined if the Service was deleted. */
    observe(key: string, object: Service | undefined): void {
      const own = written.get(key)
      if (own === undefined) return
      // Forget the result of our last write once the watch has delivered that version or a newer one.
      if (
        object === undefined ||
        getUid(object) !== getUid(own) ||
        isVersionAtLeast(getResourceVersion(object), getResourceVersion(own))
      )
        written.delete(key)
    },
  }
}

export type StatusWriter = ReturnType<typeof createStatusWriter>
type Conditions = NonNullable<ServiceStatusWrite["conditions"]>

const withStatusFields = (service: Service, change: Service["status"]): Service => ({
  ...service,
  apiVersion: "v1",
  kind: "Service",
  status: { ...service.status, ...change },
})

/**
 * Returns the Service with the desired status. An ingress entry keeps fields such as `ipMode: Proxy` only if another controller
 * owns them, because they can make kube-proxy ignore the address.
 */
export function withServiceStatus(service: Service, desired: ServiceStatusWrite, wallMs: number): Service {
  const { ingress, annotations, conditions } = desired
  const canonicalize = (ip: string) => parseIp(ip) ?? ip
  const isOwned = hasIngressOwner(service.metadata ?? {})
  const entries = asObjectArray(service.status?.loadBalancer?.ingress).filter((entry) => isOwned || isPlainEntry(entry))
  const next = ingress.map(
    (ip) => entries.find((entry) => canonicalize(asString(entry.ip)) === canonicalize(ip)) ?? { ip },
  )
  // An undefined value removes the annotation.
  const merged = asStringMap({ ...service.metadata?.annotations, ...annotations })
  return withStatusFields(
    { ...service, metadata: { ...service.metadata, annotations: merged } },
    omitUndefined({
      loadBalancer: next.length > 0 ? { ingress: next } : {},
      conditions: conditions && withConditions(service, conditions, wallMs),
    }),
  )
}

function withConditions(service: Service, desired: Conditions, wallMs: number): readonly Condition[] {
  const others = asObjectArray(service.status?.conditions).filter(({ type }) => !Object.hasOwn(desired, type ?? ""))
  const own = Object.entries(desired).flatMap(([type, condition]) =>
    condition === undefined ? [] : [buildCondition(findCondition(service, type), type, condition, wallMs)],
  )
  return [...others, ...own]
}

/** Builds a `metav1.Condition`. `lastTransitionTime` changes only with `status`. */
function buildCondition(
  before: Condition | undefined,
  type: string,
  condition: ServiceCondition,
  wallMs: number,
): Condition {
  const isUnchanged = before?.status === condition.status && asString(before.lastTransitionTime) !== ""
  const lastTransitionTime = isUnchanged ? before.lastTransitionTime : formatTimestamp(wallMs)
  return { ...before, type, ...condition, lastTransitionTime }
}

function toWriteOutcome(error: ApiFailure): WriteOutcome {
  if (error.kind === "unreachable") return { kind: "failed", message: error.message, isOutage: true }
  // A webhook chooses the status of its denial, so that status says nothing about the API server or the Service.
  if (error.message.startsWith("admission webhook ")) return { kind: "failed", message: error.message, isRefusal: true }
  if (error.status === 409) return { kind: "conflict" }
  if (error.status === 404) return { kind: "gone" }
  const { message, retryAfterMs } = error
  // Not 500, which an object that is too large for etcd gets, too.
  const isOutage = [429, 502, 503, 504].includes(error.status)
  return omitUndefined({ kind: "failed", message, retryAfterMs, ...(isOutage ? { isOutage } : { isRefusal: true }) })
}
