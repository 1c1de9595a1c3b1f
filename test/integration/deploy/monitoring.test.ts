import { spawnSync } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import test from "ava"
import { parse, stringify } from "yaml"
import { applyDashboardVariables } from "../../../deploy/grafana/dashboard.ts"
import { dashboardRows } from "../../../deploy/grafana/panels.ts"
import { requires } from "../../support/requires.ts"

const rulesFile = new URL("../../../deploy/chart/files/alerts.yaml", import.meta.url)
interface Rule {
  readonly alert: string
  readonly labels: Readonly<Record<string, string>>
}
const { groups } = parse(fs.readFileSync(rulesFile, "utf8")) as { groups: readonly { rules: readonly Rule[] }[] }
const alerts = groups.flatMap(({ rules }) => rules)
const cases = new URL("alerts.yaml", import.meta.url)

const withPromtool = requires("promtool")

/** Runs promtool on files in a temporary directory. Returns its errors, or an empty string. */
function promtool(files: Readonly<Record<string, string>>, ...args: readonly string[]): string {
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-promtool-"))
  try {
    for (const [name, text] of Object.entries(files)) fs.writeFileSync(path.join(directory, name), text)
    const { status, stdout, stderr } = spawnSync("promtool", args, { cwd: directory, encoding: "utf8" })
    return status === 0 ? "" : `${stdout}${stderr}`
  } finally {
    fs.rmSync(directory, { recursive: true, force: true })
  }
}

withPromtool("each alert fires when it should, and is silent otherwise", (t) => {
  const text = fs.readFileSync(cases, "utf8")
  for (const { alert } of alerts) t.true(text.includes(alert), `no case for ${alert}`)
  const files = { "rules.yaml": fs.readFileSync(rulesFile, "utf8"), "cases.yaml": text }
  t.is(promtool(files, "test", "rules", "cases.yaml"), "")
})

withPromtool("Prometheus can read each query of the dashboard", (t) => {
  const queries = dashboardRows.flatMap(({ panels }) =>
    panels.flatMap((panel) => panel.queries.map((query) => ({ panel, query }))),
  )
  const rules = queries.map(({ panel, query }, i) => ({
    record: `query_${i}`,
    expr: applyDashboardVariables(query.expr, panel),
  }))
  t.true(rules.length > 20)
  t.is(
    promtool({ "rules.yaml": stringify({ groups: [{ name: "queries", rules }] }) }, "check", "rules", "rules.yaml"),
    "",
  )
})

test("docs/alerts.md has a section for each alert of Troupe, in the same order, and for no other", (t) => {
  const page = fs.readFileSync(new URL("../../../docs/alerts.md", import.meta.url), "utf8")
  const sections = [...page.matchAll(/^## (Troupe\w+)$/gm)].map(([, name]) => name)
  t.deepEqual(
    sections,
    alerts.map(({ alert }) => alert).filter((alert) => alert.startsWith("Troupe")),
  )
})
