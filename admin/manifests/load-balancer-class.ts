import { isObject, type JsonObject, listOf, objectAt, textsOf } from "../../kubernetes/client/json.ts"
import { flagOf } from "../connect/pods.ts"

/** Returns the controller's `--lb-class` from its Pod or Deployment, or an empty string if it has none or is not found. */
export function loadBalancerClassIn(objects: Iterable<JsonObject>, installNamespace: string): string {
  return (
    containersIn(objects, installNamespace, "controller").flatMap(
      (container) => flagOf(container, "lb-class") ?? [],
    )[0] ?? ""
  )
}

/** Returns true if a speaker Pod or DaemonSet in the namespace has `--ignore-exclude-lb`. */
export const ignoresExcludeLabel = (objects: Iterable<JsonObject>, installNamespace: string): boolean =>
  containersIn(objects, installNamespace, "speaker").some(({ command, args }) =>
    [...textsOf(command), ...textsOf(args)].some((word) => /^--?ignore-exclude-lb(=(1|t|true))?$/i.test(word)),
  )

function containersIn(
  objects: Iterable<JsonObject>,
  installNamespace: string,
  component: string,
): readonly JsonObject[] {
  return [...objects]
    .filter((object) => objectAt(object, "metadata")["namespace"] === installNamespace)
    .map((object) =>
      object["kind"] === "Pod" ? objectAt(object, "spec") : objectAt(object, "spec", "template", "spec"),
    )
    .flatMap(({ containers }) => listOf(containers).filter(isObject))
    .filter(({ name }) => name === component || name === `metallb-${component}`)
}
