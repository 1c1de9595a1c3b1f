import { parse } from "yaml"
import { buildValuesSchema } from "./values-schema.ts"

interface Node {
  readonly description?: string
  readonly properties?: Readonly<Record<string, Node>>
}

/** Generates docs/reference/values.md from the defaults and comments in `values.yaml`. */
export function renderValuesPage(valuesYaml: string): string {
  const { properties = {} } = buildValuesSchema(valuesYaml) as Node
  const values = parse(valuesYaml) as Readonly<Record<string, unknown>>
  const sections: string[] = []
  const single: string[] = []
  for (const [name, value] of Object.entries(values)) {
    const node = properties[name] ?? {}
    if (!isGroup(value, node)) single.push(...formatRows(name, value, node))
    else {
      const rows = Object.entries(value).flatMap(([key, inner]) =>
        formatRows(`${name}.${key}`, inner, node.properties?.[key] ?? {}),
      )
      const description = node.description === undefined ? "" : `${node.description}\n\n`
      sections.push(`## ${name}\n\n${description}${header}${rows.join("")}`)
    }
  }
  return `# Values of Troupe's Helm chart

This page is generated from the chart's \`values.yaml\`. A key that also exists in MetalLB's chart has the same meaning.

${header}${single.join("")}
${sections.join("\n")}`
}

const header = "| key | default | meaning |\n|---|---|---|\n"

const isGroup = (value: unknown, { properties }: Node): value is Readonly<Record<string, unknown>> =>
  typeof value === "object" && value !== null && properties !== undefined && Object.keys(value).length > 0

function formatRows(path: string, value: unknown, node: Node): string[] {
  const { description = "" } = node
  if (!isGroup(value, node)) return [formatRow(path, `\`${JSON.stringify(value)}\``, description)]
  const inner = Object.entries(value).flatMap(([key, child]) =>
    formatRows(`${path}.${key}`, child, node.properties?.[key] ?? {}),
  )
  return description === "" ? inner : [formatRow(path, "", description), ...inner]
}

const formatRow = (path: string, value: string, description: string): string =>
  `| \`${path}\` | ${value.replaceAll("|", "\\|")} | ${description.replaceAll("|", "\\|")} |\n`
