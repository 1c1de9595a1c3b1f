import { isObject, type JsonObject, listOf, objectAt } from "../../kubernetes/client/json.ts"
import { flagOf } from "../connect/pods.ts"

/**
 * The controller's `--lb-class`, as its Pod or Deployment in the namespace `home` has it. Empty: it serves Services without a
 * class, or there is no controller among the objects.
 */
export function loadBalancerClassIn(objects: Iterable<JsonObject>, home: string): string {
  for (const object of objects) {
    if (object["kind"] !== "Pod" && object["kind"] !== "Deployment") continue
    if (objectAt(object, "metadata")["namespace"] !== home) continue
    const { containers } =
      object["kind"] === "Pod" ? objectAt(object, "spec") : objectAt(object, "spec", "template", "spec")
    const controller = listOf(containers)
      .filter(isObject)
      .find(({ name }) => name === "controller")
    const flag = controller && flagOf(controller, "lb-class")
    if (flag !== undefined) return flag
  }
  return ""
}
