// Describes what the code has now, in the form of deploy/stable-names.yaml.
import { additionalAnnotation } from "../../../config/additional-ips.ts"
import fs from "node:fs"
import { exitCode } from "../../../common/exit-code.ts"
import { troupeAnnotations } from "../../../config/annotations.ts"
import { listMetrics } from "../../../deploy/metrics-page.ts"
import { listAllFields } from "../../../deploy/resources-page.ts"
import type { NameList } from "../../../deploy/stable-names.ts"
import { buildValuesSchema } from "../../../deploy/values-schema.ts"
import { legacyAnnotationPrefix, poolAnnotation } from "../../../decisions/allocation/request.ts"
import { drainTaint } from "../../../decisions/announcement/fitness.ts"

interface ValueSchema {
  readonly type?: string | readonly string[]
  readonly enum?: readonly unknown[]
  readonly properties?: Readonly<Record<string, ValueSchema>>
}

/** Helm takes null for any value, so the type leaves it out. */
function listValues({ type = "any", enum: choices, properties }: ValueSchema, path: string): [string, string][] {
  if (properties !== undefined)
    return Object.entries(properties).flatMap(([key, inner]) => listValues(inner, path ? `${path}.${key}` : key))
  return [[path, (choices ?? [type].flat()).filter((one) => one && one !== "null").join(" | ")]]
}

function listAnnotations(): [string, string][] {
  // No table has the annotations of a Service, so take them from the calls that read them.
  const source = fs.readFileSync("decisions/allocation/request.ts", "utf8")
  const ofServices = (source.match(/(?<=readAnnotation\(service, ")[^"]+/g) ?? []).flatMap((name) => [
    `metallb.io/${name}`,
    `${legacyAnnotationPrefix}/${name}`,
  ])
  const byKind = { Service: [...ofServices, poolAnnotation, additionalAnnotation] }
  const ofResources = Object.entries(troupeAnnotations).map(([kind, all]) => [kind, Object.keys(all)] as const)
  return [...Object.entries(byKind), ...ofResources].flatMap(([kind, names]) =>
    names.map((name): [string, string] => [name, kind]),
  )
}

export function describeCurrentNames(): NameList {
  const schema = buildValuesSchema(fs.readFileSync("deploy/chart/values.yaml", "utf8"))
  const alerts = fs.readFileSync("deploy/chart/files/alerts.yaml", "utf8").match(/(?<=- alert: )\w+/g) ?? []
  const fields = [...Map.groupBy(listAllFields(), ({ name }) => name)]
  return {
    metrics: Object.fromEntries(
      listMetrics().map(({ name, type, labels }) => [name, [type, ...labels.toSorted()].join(" ")]),
    ),
    values: Object.fromEntries(listValues(schema, "")),
    fields: Object.fromEntries(
      fields.map(([name, all]) => [name, all.map(({ version, type }) => `${version} ${type}`).join("; ")]),
    ),
    annotations: Object.fromEntries(listAnnotations()),
    alerts: Object.fromEntries(alerts.map((name) => [name, "alert"])),
    taints: { [drainTaint]: "drain" },
    exitCodes: Object.fromEntries(Object.entries(exitCode).map(([name, code]) => [name, String(code)])),
  }
}
