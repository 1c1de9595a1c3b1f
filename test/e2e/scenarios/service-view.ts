import { isObject, type JsonObject, listOf, objectAt, textMap, textOf } from "../../../kubernetes/client/json.ts"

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
  const { uid, resourceVersion, annotations } = objectAt(object, "metadata")
  const status = objectAt(object, "status")
  const condition = listOf(status["conditions"])
    .filter(isObject)
    .find(({ type }) => type === "troupe.dev/AddressAssigned")
  return {
    uid: textOf(uid),
    version: textOf(resourceVersion),
    addresses: listOf(objectAt(status, "loadBalancer")["ingress"]).map((entry) => textOf(objectAt(entry)["ip"])),
    pool: textMap(annotations)["metallb.io/ip-allocated-from-pool"],
    condition: condition
      ? `${textOf(condition["status"])} ${textOf(condition["reason"])}: ${textOf(condition["message"])}`
      : "",
  }
}
