import { readFileSync, rmSync } from "node:fs"
import path from "node:path"
import { parse, stringify } from "yaml"
import { asArray, getObjectAt, asString } from "../../../common/json.ts"
import { helmProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { chart, chartWith, render, type Request } from "./helm.ts"

const test = requires(helmProgram)
const file = path.join(chart, "files/alerts.yaml")

interface Rule {
  readonly alert: string
  readonly expr: string
  readonly labels?: object
}

async function rules(settings: object, request: Request = {}): Promise<readonly Rule[]> {
  const values = { prometheus: { prometheusRule: { enabled: true, ...settings } } }
  const object = (await render({ ...request, values })).find(({ kind }) => kind === "PrometheusRule")
  return asArray(getObjectAt(object, "spec")["groups"]).flatMap((group) =>
    asArray(getObjectAt(group)["rules"]),
  ) as Rule[]
}

test("without settings the chart has the alerts of the file", async (t) => {
  const { groups } = parse(readFileSync(file, "utf8")) as { groups: { rules: Rule[] }[] }
  t.deepEqual(
    await rules({}),
    groups.flatMap((group) => group.rules),
  )
})

test("each family of MetalLB's alerts has its settings", async (t) => {
  const labels = { severity: "info", team: "network" }
  const set = await rules({
    staleConfig: { labels },
    configNotLoaded: { enabled: false },
    addressPoolExhausted: { excludePools: "test-.*" },
    addressPoolUsage: { thresholds: [{ percent: 50, labels }], excludePools: 'a"b' },
    bgpSessionDown: { enabled: false },
    extraAlerts: [{ alert: "Ours", expr: "vector(1)" }],
  })

  const named = (name: string) => set.find(({ alert }) => alert === name)
  t.deepEqual(named("MetalLBStaleConfig")?.labels, labels)
  t.is(named("MetalLBConfigNotLoaded"), undefined)
  t.is(named("MetalLBBGPSessionDown"), undefined)
  t.is(
    named("MetalLBAddressPoolExhausted")?.expr.split(" unless on ")[0],
    'metallb_allocator_addresses_in_use_total{pool!~"test-.*"} >= (metallb_allocator_addresses_total + troupe_address_source_unleased or metallb_allocator_addresses_total)',
  )

  const usage = set.filter(({ alert }) => alert.startsWith("MetalLBAddressPoolUsage"))
  t.deepEqual(
    usage.map(({ alert, expr }) => [alert, expr.split(" unless on ")[0]]),
    [
      [
        "MetalLBAddressPoolUsage50Percent",
        '100 * metallb_allocator_addresses_in_use_total{pool!~"a\\"b"} / (metallb_allocator_addresses_total + troupe_address_source_unleased or metallb_allocator_addresses_total) > 50',
      ],
    ],
  )
  t.regex(usage[0]?.expr ?? "", /alertname="MetalLBAddressPoolUsage50Percent"/)
  t.deepEqual(usage[0]?.labels, labels)
  t.truthy(named("Ours"))
})

test("a threshold changes no 75 in the name of a pool or of the cluster's label", async (t) => {
  const set = await rules({ clusterLabel: "site75", addressPoolUsage: { excludePools: "vlan175" } })
  const usage = set.filter(({ alert }) => alert.startsWith("MetalLBAddressPoolUsage"))
  t.deepEqual(
    usage.map(({ expr }) => [...new Set(expr.match(/vlan\d+|> \d\d|site\d+/g))]),
    [75, 85, 95].map((percent) => ["vlan175", `> ${percent}`, "site75"]),
  )
})

test("a daemon that is switched off is not missed", async (t) => {
  const values = { speaker: { enabled: false }, prometheus: { prometheusRule: { enabled: true } } }
  const text = JSON.stringify(await render({ values }))
  t.deepEqual([text.includes("TroupeNoSpeakers"), text.includes("TroupeControllerLeaders")], [false, true])
})

test("the cluster's label goes into every aggregation and match", async (t) => {
  const expressions = ["sum by () (a) != 1", "count by (ip) (b) > 1", "c unless on (ip) d"]
  const directory = chartWith({
    "files/alerts.yaml": stringify({
      groups: [{ name: "x", rules: expressions.map((expr) => ({ alert: "X", expr })) }],
    }),
  })
  t.teardown(() => rmSync(directory, { recursive: true }))
  t.deepEqual(
    (await rules({ clusterLabel: "cluster" }, { chart: directory })).map(({ expr }) => expr),
    ["sum by (cluster) (a) != 1", "count by (ip, cluster) (b) > 1", "c unless on (ip, cluster) d"],
  )
})

test("the dashboard is a ConfigMap that Grafana's sidecar finds", async (t) => {
  const json = JSON.stringify({ title: "{{ instance }}" }, null, 2)
  const directory = chartWith({ "files/dashboard.json": json })
  t.teardown(() => rmSync(directory, { recursive: true }))
  const values = { dashboards: { enabled: true, labels: { folder: "network" }, annotations: { owner: "network" } } }
  const found = (await render({ chart: directory, values })).find(
    ({ metadata }) => getObjectAt(metadata)["name"] === "metallb-dashboard",
  )
  t.is(asString(getObjectAt(found, "data")["troupe.json"]).trim(), json)
  t.like(getObjectAt(found, "metadata", "labels"), { grafana_dashboard: "1", folder: "network" })
  t.deepEqual(getObjectAt(found, "metadata", "annotations"), { owner: "network" })
  t.false(
    (await render({ chart: directory })).some(
      ({ kind, data }) => kind === "ConfigMap" && getObjectAt(data)["troupe.json"],
    ),
  )
})
