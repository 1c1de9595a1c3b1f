import { stringifyExactJson } from "../../common/exact-json.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { JsonObject } from "../../kubernetes/schema/json.ts"
import { formatAge } from "./duration.ts"
import type { AdditionalPrinterColumn } from "./definition.ts"
import { evaluateJsonPath } from "./jsonpath.ts"
import { nameColumn } from "./kinds/columns.ts"
import type { TableColumn, ServedKind } from "./kinds/kind.ts"
import { type KubeObject, omit } from "./object.ts"

export type IncludeObject = "None" | "Metadata" | "Object"

/** Builds the `meta.k8s.io/v1` Table that kubectl prints. `metadata` is that of the list or of the single object. */
export function buildTableResponse(
  kind: ServedKind,
  rows: readonly KubeObject[],
  options: {
    readonly metadata: JsonObject
    readonly version: string
    readonly include: IncludeObject
    readonly nowMs: number
    /** True if the Table should include its column definitions. A watch sends them only with the first event. */
    readonly hasColumns: boolean
  },
): JsonObject {
  const columns = getColumns(kind)
  const embed = (object: KubeObject) => {
    if (options.include === "None") return undefined
    return options.include === "Object" ? object : toPartialObjectMetadata(object, options.version)
  }
  return {
    kind: "Table",
    apiVersion: `meta.k8s.io/${options.version}`,
    metadata: options.metadata,
    columnDefinitions: options.hasColumns ? columns.map((column) => omit(column, "cell")) : null,
    rows: rows.map((object) =>
      omitUndefined({ cells: columns.map((column) => column.cell(object, options.nowMs)), object: embed(object) }),
    ),
  }
}

export function toPartialObjectMetadata(object: KubeObject, version: string): JsonObject {
  return { kind: "PartialObjectMetadata", apiVersion: `meta.k8s.io/${version}`, metadata: object.metadata }
}

function getColumns(kind: ServedKind): readonly TableColumn[] {
  return kind.printerColumns === undefined ? kind.columns : [nameColumn, ...kind.printerColumns.map(toTableColumn)]
}

function toTableColumn(column: AdditionalPrinterColumn): TableColumn {
  return {
    name: column.name,
    type: column.type,
    format: column.format ?? "",
    description: column.description ?? `Custom resource definition column (in JSONPath format): ${column.jsonPath}`,
    priority: column.priority ?? 0,
    cell: (object, nowMs) => renderCell(column, evaluateJsonPath(column.jsonPath, object), nowMs),
  }
}

function renderCell(column: AdditionalPrinterColumn, found: readonly unknown[], nowMs: number): unknown {
  const value = found[0]
  if (value === undefined) return null
  switch (column.type) {
    case "integer":
      if (typeof value === "bigint") return value
      return typeof value === "number" ? Math.trunc(value) : null
    case "number":
      return typeof value === "number" || typeof value === "bigint" ? value : null
    case "boolean":
      return typeof value === "boolean" ? value : null
    case "date":
      return typeof value === "string" ? formatAge(value, nowMs) : null
    default:
      return found.map((item) => (typeof item === "string" ? item : stringifyExactJson(item))).join(",")
  }
}
