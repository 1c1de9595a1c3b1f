import { asString, asStringMap } from "../../../common/json.ts"
import { isGenerated, listedAnnotation, readRefusal, toId } from "../../../config/values.ts"
import { describeKept, describeRefused } from "../../../decisions/values-advice.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import type { ApiObject } from "../../../kubernetes/objects.ts"
import type { Installation } from "./components.ts"
import { selectWorkloads } from "./pods.ts"

/** Picks the fields that show what the Helm values have done to a resource. */
export const readMarks = (object: ApiObject) => ({
  kind: asString(object.kind),
  name: getName(object),
  annotations: asStringMap(object.metadata?.annotations),
})

/** Reports the resources whose update from the Helm values was refused, and those that the values no longer list. */
export function checkValues({ listKind, installNamespace }: Installation, isValid: boolean): readonly HealthFinding[] {
  const [controller] = selectWorkloads(listKind("Deployment"), "controller")
  if (controller === undefined) return []
  const listed = asString(controller.metadata?.annotations?.[listedAnnotation]).split(",")
  const kinds = [...Object.values(configurationCollections(installNamespace)).map(({ kind }) => kind), "AddressSource"]
  return kinds
    .flatMap((kind) => listKind(kind).map(readMarks))
    .flatMap((resource): HealthFinding[] => {
      if (listed.includes(toId(resource))) {
        const refusal = readRefusal(resource)
        if (refusal === undefined) return []
        const { message, undo, force } = describeRefused(resource, refusal, installNamespace)
        return [{ kind: "values-refused", result: "failed", message, fix: [{ text: undo }, force] }]
      }
      if (!isGenerated(resource)) return []
      const { message, undo, force } = describeKept(resource, installNamespace)
      // Invalid values have not created what was meant to replace the resource.
      return [
        { kind: "values-missing", result: "warning", message, fix: [{ text: undo }, ...(isValid ? [force] : [])] },
      ]
    })
}
