import fs from "node:fs"
import { parse } from "yaml"

// The dashboard evaluates the alerts' own conditions, so it cannot disagree with them, and it works without the rules installed.

interface AlertRule {
  readonly alert: string
  readonly expr: string
  readonly labels: { readonly severity: string }
  readonly annotations: { readonly summary: string }
}

const file = fs.readFileSync(new URL("../chart/files/alerts.yaml", import.meta.url), "utf8")
const rules = (parse(file) as { groups: { rules: AlertRule[] }[] }).groups.flatMap((group) => group.rules)

/** Returns the PromQL condition of an alert, in parentheses. */
export function getCondition(name: string): string {
  const rule = rules.find(({ alert }) => alert === name)
  if (rule === undefined) throw new Error(`alerts.yaml has no alert ${name}`)
  return `(${rule.expr.replaceAll(/\s+/g, " ")})`
}

const setLabel = (expr: string, label: string, text: string) => `label_replace(${expr}, "${label}", "${text}", "", "")`

/** Returns a rule's condition with the labels `alert`, `severity` and `problem`, which is its summary. */
function describeRule({ alert, labels: { severity }, annotations: { summary } }: AlertRule): string {
  const sources: string[] = []
  const patterns: string[] = []
  const text = summary.replaceAll(/\{\{.*?\}\}/g, (field) => {
    const names = [...field.matchAll(/\$(?:labels\.)?(\w+)/g)].map(([, name]) => `"${name}"`)
    // Of `or A B`, the first group captures A, and the second captures B if A is empty.
    patterns.push(names.length === 1 ? "(.*)" : "(?:(.+);.*|;(.*))")
    return names.map((name) => `$${sources.push(name)}`).join("")
  })
  const condition = getCondition(alert)
  const labeled = summary.includes("$value") ? `count_values without () ("value", ${condition})` : condition
  const joined = sources.length === 0 ? labeled : `label_join(${labeled}, "problem", ";", ${sources.join(", ")})`
  const described = `label_replace(${joined}, "problem", "${text}", "problem", "${patterns.join(";")}")`
  return setLabel(setLabel(described, "alert", alert), "severity", severity)
}

const isPoolRule = ({ alert }: AlertRule) => alert.startsWith("MetalLBAddressPool")
const poolRules = rules.filter(isPoolRule)
/** A pool shows only the highest mark that it has passed. The file has "full" first, and then the marks in rising order. */
const poolProblems = [...poolRules.slice(0, 1), ...poolRules.slice(1).reverse()]
  .map(describeRule)
  .join(" or on (pool) ")
const terms = [...rules.filter((rule) => !isPoolRule(rule)).map(describeRule), `(${poolProblems})`]

/** One series for each present problem, with the labels `severity`, `problem` and `alert`. */
export const problemsQuery = `group by (severity, problem, alert) (${terms.join(" or ")})`

const anyHolds = (severity: string) =>
  `group(${rules.flatMap(({ alert, labels }) => (labels.severity === severity ? getCondition(alert) : [])).join(" or ")})`

/** 2 while the condition of a critical alert holds, 1 for a warning, and otherwise 0. */
export const statusQuery = `2 * ${anyHolds("critical")} or ${anyHolds("warning")} or vector(0)`
