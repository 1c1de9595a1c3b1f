import { asStringMap } from "../../../common/json.ts"
import { shell } from "../../../common/plain-text.ts"
import { generatedAnnotation, getValuesSecret } from "../../../config/values-marks.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { formatList, inflect } from "../../../diagnosis/text.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import type { ApiObject } from "../../../kubernetes/objects.ts"
import type { Installation } from "./components.ts"
import { selectWorkloads } from "./pods.ts"

const findSecret = (object: ApiObject) => getValuesSecret(getName(object), asStringMap(object.metadata?.annotations))

/** Returns true for a resource that the controller has made from the Helm values. */
export const isFromValues = (object: ApiObject): boolean => findSecret(object) !== undefined

/** Returns the name by which kubectl takes a resource, such as `ipaddresspool.metallb.io/first`. */
export const toKubectlName = (object: ApiObject): string =>
  `${object.kind?.toLowerCase()}.${object.apiVersion?.split("/")[0]}/${getName(object)}`

/** Warns of resources whose Helm values are gone. The controller then runs without their Secret, and cannot report it. */
export function checkValues({ listKind, installNamespace }: Installation): readonly HealthFinding[] {
  const controllers = selectWorkloads(listKind("Deployment"), "controller")
  const args = controllers.flatMap(
    ({ spec }) => spec?.template?.spec?.containers?.flatMap((one) => one.args ?? []) ?? [],
  )
  const orphans = Object.values(configurationCollections(installNamespace))
    .flatMap(({ kind }) => listKind(kind))
    .filter((object) => isFromValues(object) && !args.includes(`--resources-secret=${findSecret(object)}`))
  if (controllers.length === 0 || orphans.length === 0) return []
  const names = formatList(orphans.map((object) => `${object.kind} ${getName(object)}`))
  const them = inflect(orphans, "it", "them")
  const fix = [
    { text: "If an upgrade forgot --reset-then-reuse-values, roll it back. Otherwise this ends the warning" },
    { run: shell`kubectl -n ${installNamespace} annotate ${orphans.map(toKubectlName)} ${generatedAnnotation}-` },
  ]
  const message = `the Helm values no longer list ${names}. Troupe keeps ${them}`
  return [{ kind: "values-missing", result: "warning", message, fix }]
}
