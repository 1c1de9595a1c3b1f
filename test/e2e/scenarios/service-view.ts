import { isObject, type JsonObject, asArray, getObjectAt, asStringMap, asString } from "../../../common/json.ts"

/** The user-visible state of a Service. */
export interface ServiceView {
  readonly uid: string
  readonly version: string
  readonly addresses: readonly string[]
  /** The pool of the addresses, from the annotation. */
  readonly pool: string | undefined
  /** The `troupe.dev/AddressAssigned` condition as `status reason: message`. Empty if there is none. */
  readonly condition: string
}

export function viewOf(object: JsonObject | undefined): ServiceView {
  const { uid, resourceVersion, annotations } = getObjectAt(object, "metadata")
  const status = getObjectAt(object, "status")
  const condition = asArray(status["conditions"])
    .filter(isObject)
    .find(({ type }) => type === "troupe.dev/AddressAssigned")
  return {
    uid: asString(uid),
    version: asString(resourceVersion),
    addresses: asArray(getObjectAt(status, "loadBalancer")["ingress"]).map((entry) =>
      asString(getObjectAt(entry)["ip"]),
    ),
    pool: asStringMap(annotations)["metallb.io/ip-allocated-from-pool"],
    condition: condition
      ? `${asString(condition["status"])} ${asString(condition["reason"])}: ${asString(condition["message"])}`
      : "",
  }
}
