import fs from "node:fs"
import { checkHelmValues } from "../../../command/cli/check/metallb/values.ts"
import type { HelmRelease } from "../../../command/cli/check/metallb/release.ts"
import { isObject, type JsonObject } from "../../../common/json.ts"
import knownKeys from "../../../deploy/chart/files/known-keys.json" with { type: "json" }
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { helmProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { chart, render, template } from "./helm.ts"

// Files of values as people write them.

const test = requires(helmProgram)

const nest = (path: string, value: unknown): JsonObject =>
  path.split(".").reduceRight((inner, key) => ({ [key]: inner }), value) as JsonObject

/** What `troupe check` wants changed before a migration. */
const listBlockers = (values: JsonObject): readonly string[] =>
  [...checkHelmValues({ values, subchartPath: [], isManaged: false } as unknown as HelmRelease)]
    .filter(({ impact }) => impact === "first")
    .map(({ subject, text }) => `${subject}: ${text}`)

const slips: readonly (readonly [typed: string, value: unknown, meant: string])[] = [
  ["speaker.nodeSelecter", { edge: "true" }, "speaker.nodeSelector"],
  ["speaker.frr.enable", false, "speaker.frr.enabled"],
  ["controller.replica", 0, "controller.replicas"],
  ["speaker.tollerations", [{ operator: "Exists" }], "speaker.tolerations"],
  ["contorller", { logLevel: "debug" }, "controller"],
  ["speaker.ignore_exclude_lb", true, "speaker.ignoreExcludeLB"],
  ["nodeSelector", { edge: "true" }, "controller.nodeSelector or speaker.nodeSelector"],
  ["ignoreExcludeLB", true, "speaker.ignoreExcludeLB"],
  ["speaker.mlBindPort", 7947, "speaker.memberlist.mlBindPort"],
  ["prometheusRule", { enabled: true }, "prometheus.prometheusRule"],
]
for (const [typed, value, meant] of slips)
  test(`Helm and troupe check refuse ${typed}, and suggest ${meant}`, async (t) => {
    const { ok, text } = await template({ values: nest(typed, value) })
    t.false(ok)
    t.true(text.includes(`${typed}: this chart has no such value. Did you mean ${meant}?`), text)
    t.regex(listBlockers(nest(typed, value)).join(), new RegExp(`^value ${typed}: .* ${meant},`))
  })

test("keys of other charts, of free maps and of the user's own are no misspellings", async (t) => {
  const values = {
    enabled: true,
    global: { speakr: 1 },
    "x-speaker": { logLevel: "debug" },
    "frr-k8s": { prometheus: { serviceMonitor: { enabled: false } } },
    networkPolicy: { enabled: true },
    prometheusRule: { enabled: false },
    // Only a YAML anchor.
    nodeSelector: { enable: "yes" },
    controller: { podLabels: { app: "a" }, image: { registry: "docker.io" }, securityContext: { runAsUsers: 1 } },
    speaker: { extraEnvVars: [{ name: "A" }], nodeSelector: { enable: "yes" }, nodeSelecter: null },
  }
  const { ok, text } = await template({ values })
  t.true(ok, text)
  t.deepEqual(listBlockers(values), [])
})

const pools = { ipAddressPools: [{ name: "lan", addresses: ["192.0.2.0/28"] }] }

test("Helm and troupe check refuse pools in the values", async (t) => {
  t.regex(
    (await template({ values: pools })).text,
    /ipAddressPools: this chart has no such value\. Set initialAddresses/,
  )
  t.regex(listBlockers(pools).join(), /^value ipAddressPools: Troupe's chart refuses/)
})

test("a parent chart may read such keys itself, and the option that removes a misspelled one works there", async (t) => {
  const parent = temporaryDirectory()
  fs.cpSync(chart, `${parent}/charts/troupe`, { recursive: true })
  const dependencies = [{ name: "troupe", version: "*", alias: "lb" }]
  fs.writeFileSync(
    `${parent}/Chart.yaml`,
    JSON.stringify({ apiVersion: "v2", name: "site", version: "1.0.0", dependencies }),
  )
  const values = {
    lb: { ...pools, tolerations: [{ operator: "Exists" }], speaker: { nodeSelecter: { edge: "true" } } },
  }
  const { text } = await template({ chart: parent, values })
  const [, option = ""] = /add --set (\S+)\./.exec(text) ?? []
  t.is(option, "lb.speaker.nodeSelecter=null", text)
  t.like(await template({ chart: parent, values, options: [`--set=${option}`] }), { ok: true })
})

test("topologySpreadConstraints is a list as in a Pod, and empty lists stand for the defaults", async (t) => {
  const list = [{ maxSkew: 1, topologyKey: "example.com/shelf", whenUnsatisfiable: "DoNotSchedule" }]
  const values = { controller: { topologySpreadConstraints: list } }
  t.like(
    (await render({ values })).find(({ kind }) => kind === "Deployment"),
    { spec: { template: { spec: { topologySpreadConstraints: list } } } },
  )
  const empty = {
    controller: { command: [], topologySpreadConstraints: [] },
    speaker: { command: [] },
    initialAddresses: {},
    rbac: { viewers: {} },
  }
  t.deepEqual(await template({ values: empty }), await template())
  t.deepEqual([...listBlockers(values), ...listBlockers(empty)], [])
})

/** Returns values in which each section at this depth is empty. */
const emptySections = (known: JsonObject, depth: number, empty: null | []): JsonObject =>
  Object.fromEntries(
    Object.entries(known).flatMap(([key, inner]) =>
      isObject(inner) ? [[key, depth === 0 ? empty : emptySections(inner, depth - 1, empty)]] : [],
    ),
  )

for (const depth of [0, 1, 2])
  test(`sections whose lines are all commented out, or that are empty lists, have their defaults, at depth ${depth}`, async (t) => {
    const expected = await template()
    for (const values of [emptySections(knownKeys, depth, null), emptySections(knownKeys, depth, [])]) {
      t.deepEqual(await template({ values }), expected)
      t.deepEqual(listBlockers(values), [])
    }
  })
