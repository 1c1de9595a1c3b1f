import { isDeepStrictEqual } from "node:util"
import { asString, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { isMetalLBResource } from "../../admin/manifests/objects.ts"

const reportKind = /(?:Status|State)$/

/** Returns what a plan takes from an object. Endpoints are left out, because they change all the time in a busy cluster. */
function selectPlanned(object: JsonObject | undefined): unknown {
  const kind = asString(object?.["kind"])
  const { labels, annotations } = getObjectAt(object, "metadata")
  const spec = getObjectAt(object, "spec")
  if (kind === "Node" || kind === "Namespace") return { labels, spec }
  if (kind === "Service" && spec["type"] === "LoadBalancer")
    return { labels, annotations, spec, status: getObjectAt(object, "status", "loadBalancer") }
  return object && isMetalLBResource(object) && !reportKind.test(kind) ? { labels, annotations, spec } : undefined
}

/** Returns true if a plan that was made before this change of an object may no longer hold. */
export const outdatesPlan = (object: JsonObject | undefined, before: JsonObject | undefined): boolean =>
  !isDeepStrictEqual(selectPlanned(object), selectPlanned(before))
