import { spawnSync } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import test from "ava"
import { parse, stringify } from "yaml"
import dashboard from "../../../deploy/chart/files/dashboard.json" with { type: "json" }
import { getPanelQuery, listDashboardQueries, type Panel } from "../../support/deploy/dashboard-queries.ts"
import { requires } from "../../support/requires.ts"

const rulesFile = new URL("../../../deploy/chart/files/alerts.yaml", import.meta.url)
interface Rule {
  readonly alert: string
  readonly expr: string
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
  const files = {
    "rules.yaml": fs.readFileSync(rulesFile, "utf8").replaceAll(/^ +runbook_url: .*\n/gm, ""),
    "cases.yaml": text,
  }
  t.is(promtool(files, "test", "rules", "cases.yaml"), "")
})

withPromtool("Prometheus can read each query of the dashboard", (t) => {
  const rules = listDashboardQueries().map(({ expr }, i) => ({ record: `query_${i}`, expr }))
  t.true(rules.length > 20)
  t.is(
    promtool({ "rules.yaml": stringify({ groups: [{ name: "queries", rules }] }) }, "check", "rules", "rules.yaml"),
    "",
  )
})

withPromtool("the dashboard names each problem as its alert does, and counts each takeover once", (t) => {
  const target = 'instance="192.0.2.11:9120"'
  const healthy = {
    troupe_actors: "9x9",
    troupe_leader: "1x9",
    [`troupe_speaker_info{${target}, node="a"}`]: "1x9",
    'metallb_allocator_addresses_total{pool="p"}': "100x9",
  }
  const broken = {
    'metallb_allocator_addresses_in_use_total{pool="p"}': "1x2 88x6",
    [`metallb_bgp_session_up{${target}, node="a", peer="r"}`]: "1x4 0x4",
    'troupe_unannounced_address{service="default/web", ip="192.0.2.9", reason="no-node"}': "_x5 1x4",
    'metallb_speaker_announced{service="default/web", ip="192.0.2.9", node="a", protocol="bgp"}': "_x5 1x4",
    'troupe_blocked_announcement{service="default/web", ip="192.0.2.9", node="a", protocol="bgp"}': "_x5 1x4",
    'troupe_unannounced_address{service="default/idle", ip="192.0.2.8", reason="no-endpoints"}': "_x5 1x4",
    [`troupe_layer2_takeovers_total{${target}, reason="gone"}`]: "0x4 43x4",
  }

  const expect = (panel: string, minute: number, samples: Readonly<Record<string, number>>) => ({
    expr: getPanelQuery(panel),
    eval_time: `${minute}m`,
    exp_samples: Object.entries(samples).map(([labels, value]) => ({ labels: `{${labels}}`, value })),
  })
  const promql_expr_test = [
    ...[0, 3, 5].map((minute, status) => expect("Status", minute, { "": status })),
    expect("Status", 20, { "": 2 }),
    expect("Problems", 0, {}),
    expect("Problems", 5, {
      'severity="warning", alert="MetalLBAddressPoolUsage85Percent", problem="Pool p is more than 85% full"': 1,
      'severity="critical", alert="MetalLBBGPSessionDown", problem="a has no BGP session with r"': 1,
      'severity="critical", alert="TroupeAddressNotAnnounced", problem="No node announces 192.0.2.9 of default/web"': 1,
      'severity="warning", alert="TroupeServiceWithoutEndpoints", problem="default/idle has no endpoints"': 1,
    }),
    expect("Not announced", 5, { "": 1 }),
    expect("Addresses", 5, { 'service="default/web", ip="192.0.2.9"': 0, 'service="default/idle", ip="192.0.2.8"': 0 }),
    ...[0, 43, 0].map((count, i) => expect("Addresses taken over", 4 + i, { 'reason="gone"': count })),
  ]

  const input_series = Object.entries({ ...healthy, ...broken }).map(([series, values]) => ({ series, values }))
  const cases = stringify({ tests: [{ interval: "1m", input_series, promql_expr_test }] })
  t.is(promtool({ "cases.yaml": cases }, "test", "rules", "cases.yaml"), "")
})

test("docs/reference/alerts.md has a section for each alert of Troupe, in the same order, and for no other", (t) => {
  const page = fs.readFileSync(new URL("../../../docs/reference/alerts.md", import.meta.url), "utf8")
  const sections = [...page.matchAll(/^## (Troupe\w+)$/gm)].map(([, name]) => name)
  t.deepEqual(
    sections,
    alerts.map(({ alert }) => alert).filter((alert) => alert.startsWith("Troupe")),
  )
})

test("a pool's gauge has the color of the most severe alert that its usage raises", (t) => {
  const gauge = (dashboard.panels as readonly Panel[]).find(({ title }) => title === "Pools, used")
  const steps = gauge?.fieldConfig?.defaults.thresholds?.steps ?? []
  const usageAlerts = alerts.filter(({ alert }) => alert.startsWith("MetalLBAddressPoolUsage"))
  for (let percent = 0; percent <= 100; percent += 0.5) {
    const raised = usageAlerts.filter(({ expr }) => percent > Number(/\) > (\d+)/.exec(expr)?.[1]))
    const isCritical = raised.some(({ labels }) => labels["severity"] === "critical")
    const expected = isCritical ? "red" : raised.length > 0 ? "orange" : "green"
    t.is(steps.findLast(({ value }) => (value ?? 0) <= percent)?.color, expected, `at ${percent}%`)
  }
})

test("each graph of the dashboard has a legend, and the rows for BGP and BFD fold away", (t) => {
  const panels = (dashboard.panels as readonly Panel[]).flatMap((panel) => [panel, ...(panel.panels ?? [])])
  const graphs = panels.filter(({ type }) => type === "timeseries")
  t.true(graphs.length > 0)
  for (const { title, options } of graphs) t.true(options?.legend?.showLegend, title)
  const rows = panels.flatMap(({ type, title }) => (type === "row" ? title : []))
  for (const name of ["BGP", "BFD"])
    t.true(
      rows.some((title) => title.includes(name)),
      name,
    )
})
