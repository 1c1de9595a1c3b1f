import { err, ok, type Result } from "../../common/result.ts"
import { isObject, type JsonObject, getObjectAt, asString } from "../../common/json.ts"
import { convertBGPPeer } from "../resources/convert.ts"

/** The supported API versions of ConversionReview. */
const versions = ["apiextensions.k8s.io/v1", "apiextensions.k8s.io/v1beta1"]
const convertible = ["metallb.io/v1beta1", "metallb.io/v1beta2"]

export interface ConversionResult {
  readonly response: JsonObject
  /** The reason why the objects could not be converted to the requested API version. `response` contains the same text. */
  readonly failure?: string
}

/** Converts the objects of a ConversionReview, or responds with `Failure`. Returns an error only for a malformed request. */
export function convertReview(body: unknown): Result<ConversionResult, string> {
  const { apiVersion, kind } = getObjectAt(body)
  if (kind !== "ConversionReview" || typeof apiVersion !== "string" || !versions.includes(apiVersion))
    return err(`the request body is not a ConversionReview with apiVersion ${versions.join(" or ")}`)
  const { uid, desiredAPIVersion, objects } = getObjectAt(body, "request")
  if (asString(uid) === "") return err("the ConversionReview has no request.uid")
  const respond = (response: JsonObject) => ({ apiVersion, kind: "ConversionReview", response: { uid, ...response } })
  const converted = convertAll(objects, asString(desiredAPIVersion))
  if (!converted.ok) {
    const result = { status: "Failure", message: converted.error }
    return ok({ response: respond({ convertedObjects: [], result }), failure: converted.error })
  }
  return ok({ response: respond({ convertedObjects: converted.value, result: { status: "Success" } }) })
}

function convertAll(objects: unknown, desired: string): Result<readonly JsonObject[], string> {
  if (!convertible.includes(desired)) return err(`cannot convert to ${JSON.stringify(desired)}`)
  if (!Array.isArray(objects)) return err("request.objects is not a list")
  const converted: JsonObject[] = []
  for (const [index, object] of objects.entries()) {
    const { apiVersion, kind } = getObjectAt(object)
    if (!isObject(object) || kind !== "BGPPeer" || !convertible.includes(asString(apiVersion)))
      return err(`request.objects[${index}] is not a BGPPeer of ${convertible.join(" or ")}`)
    converted.push(convertBGPPeer(object, desired.replace("metallb.io/", "")))
  }
  return ok(converted)
}
