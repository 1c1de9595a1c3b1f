import { isObject, type JsonObject, listOf, objectAt, textsOf } from "../../kubernetes/client/json.ts"
import { flagOf } from "../connect/pods.ts"

/**
 * The controller's `--lb-class`, as its Pod or Deployment in the namespace `home` has it. Empty: it serves Services without a
 * class, or there is no controller among the objects.
 */
export function loadBalancerClassIn(objects: Iterable<JsonObject>, home: string): string {
  return containersIn(objects, home, "controller").flatMap((container) => flagOf(container, "lb-class") ?? [])[0] ?? ""
}

/** Returns true if a speaker Pod or DaemonSet in the namespace `home` has `--ignore-exclude-lb`. */
export const ignoresExcludeLabel = (objects: Iterable<JsonObject>, home: string): boolean =>
  containersIn(objects, home, "speaker").some(({ command, args }) =>
    [...textsOf(command), ...textsOf(args)].some((word) => /^--?ignore-exclude-lb(=(1|t|true))?$/i.test(word)),
  )

function containersIn(objects: Iterable<JsonObject>, home: string, component: string): readonly JsonObject[] {
  return [...objects]
    .filter((object) => objectAt(object, "metadata")["namespace"] === home)
    .map((object) =>
      object["kind"] === "Pod" ? objectAt(object, "spec") : objectAt(object, "spec", "template", "spec"),
    )
    .flatMap(({ containers }) => listOf(containers).filter(isObject))
    .filter(({ name }) => name === component)
}
