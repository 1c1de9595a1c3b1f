import { isObject, type JsonObject, asArray, getObjectAt, asStringArray } from "../../common/json.ts"
import { defaultLastResortTaints, parseTaintKeys } from "../../decisions/announcement/last-resort.ts"
import { readPodFlag } from "../connect/pods.ts"

/** Returns the controller's `--lb-class` from its Pod or Deployment, or an empty string if it has none or is not found. */
export function findLoadBalancerClass(objects: Iterable<JsonObject>, installNamespace: string): string {
  return (
    listDaemonContainers(objects, installNamespace, "controller").flatMap(
      (container) => readPodFlag(container, "lb-class") ?? [],
    )[0] ?? ""
  )
}

/** Returns true if a speaker Pod or DaemonSet in the namespace has `--ignore-exclude-lb`. */
export const ignoresExcludeLabel = (objects: Iterable<JsonObject>, installNamespace: string): boolean =>
  listDaemonContainers(objects, installNamespace, "speaker").some(({ command, args }) =>
    [...asStringArray(command), ...asStringArray(args)].some((word) =>
      /^--?ignore-exclude-lb(=(1|t|true))?$/i.test(word),
    ),
  )

/** Returns the speakers' `--last-resort-taints`, or the default. */
export function findLastResortTaints(objects: Iterable<JsonObject>, installNamespace: string): readonly string[] {
  const [text] = listDaemonContainers(objects, installNamespace, "speaker").flatMap(
    (container) => readPodFlag(container, "last-resort-taints") ?? [],
  )
  return text === undefined ? defaultLastResortTaints : parseTaintKeys(text)
}

function listDaemonContainers(
  objects: Iterable<JsonObject>,
  installNamespace: string,
  component: string,
): readonly JsonObject[] {
  return [...objects]
    .filter((object) => getObjectAt(object, "metadata")["namespace"] === installNamespace)
    .map((object) =>
      object["kind"] === "Pod" ? getObjectAt(object, "spec") : getObjectAt(object, "spec", "template", "spec"),
    )
    .flatMap(({ containers }) => asArray(containers).filter(isObject))
    .filter(({ name }) => name === component || name === `metallb-${component}`)
}
