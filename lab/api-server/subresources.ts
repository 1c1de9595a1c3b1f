import { formatTimestamp } from "../../common/timestamp.ts"
import { isJsonObject, type JsonObject } from "../../kubernetes/schema/json.ts"
import { applyMergePatch } from "./patch/merge.ts"
import { getValueAt, type KubeObject } from "./object.ts"
import { badRequestError } from "./status.ts"

/** The implemented subresources. Others, such as `exec`, appear in discovery and get 405. */
export const servedSubresources: ReadonlySet<string> = new Set(["status", "scale", "token"])

/** Returns the Scale subresource of a workload. */
export function toScale(object: KubeObject): JsonObject {
  const { name, namespace, uid, resourceVersion, creationTimestamp } = object.metadata
  const labels = getValueAt(object, "spec", "selector", "matchLabels")
  const selector = isJsonObject(labels) ? Object.entries(labels).map(([key, value]) => `${key}=${String(value)}`) : []
  return {
    apiVersion: "autoscaling/v1",
    kind: "Scale",
    metadata: { name, namespace, uid, resourceVersion, creationTimestamp },
    spec: { replicas: getValueAt(object, "spec", "replicas") ?? 1 },
    status: { replicas: getValueAt(object, "status", "replicas") ?? 0, selector: selector.join(",") },
  }
}

/**
 * Applies a Scale, or a merge patch of one, to a workload.
 * @throws {ApiError} 400 if `replicas` is invalid.
 */
export function applyScale(object: KubeObject, scalePatch: unknown): KubeObject {
  const wanted = isJsonObject(scalePatch) ? applyMergePatch(toScale(object), scalePatch) : undefined
  const replicas = getValueAt(wanted, "spec", "replicas")
  if (typeof replicas !== "number" || replicas < 0) throw badRequestError("spec.replicas must be a number of 0 or more")
  const resourceVersion = getValueAt(scalePatch, "metadata", "resourceVersion")
  return {
    ...object,
    metadata: typeof resourceVersion === "string" ? { ...object.metadata, resourceVersion } : object.metadata,
    spec: { ...object.spec, replicas },
  }
}

/** Kubernetes' default token lifetime. */
const defaultTokenSeconds = 3600

/** Responds to a TokenRequest with a dummy token. This server has no users. */
export function issueToken(account: KubeObject, request: JsonObject, nowMs: number): JsonObject {
  const seconds = getValueAt(request, "spec", "expirationSeconds")
  const expirationSeconds = typeof seconds === "number" && seconds > 0 ? seconds : defaultTokenSeconds
  const { namespace, name, uid } = account.metadata
  return {
    ...request,
    metadata: { name, namespace, creationTimestamp: formatTimestamp(nowMs) },
    spec: { ...(isJsonObject(request["spec"]) ? request["spec"] : {}), expirationSeconds },
    status: {
      token: `${namespace}.${name}.${uid}`,
      expirationTimestamp: formatTimestamp(nowMs + expirationSeconds * 1000),
    },
  }
}
