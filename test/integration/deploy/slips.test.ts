import { checkHelmValues } from "../../../command/cli/check/metallb/values.ts"
import type { HelmRelease } from "../../../command/cli/check/metallb/release.ts"
import { isObject, type JsonObject } from "../../../common/json.ts"
import knownKeys from "../../../deploy/chart/files/known-keys.json" with { type: "json" }
import { helmProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { template } from "./helm.ts"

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
    addresses: ["192.0.2.0/28"],
    controller: { podLabels: { app: "a" }, image: { registry: "docker.io" }, securityContext: { runAsUsers: 1 } },
    speaker: { extraEnvVars: [{ name: "A" }], nodeSelector: { enable: "yes" }, nodeSelecter: null },
  }
  const { ok, text } = await template({ values })
  t.true(ok, text)
  t.deepEqual(listBlockers(values), [])
})

/** Returns values in which each section at this depth is empty. */
const emptySections = (known: JsonObject, depth: number): JsonObject =>
  Object.fromEntries(
    Object.entries(known).flatMap(([key, inner]) =>
      isObject(inner) ? [[key, depth === 0 ? null : emptySections(inner, depth - 1)]] : [],
    ),
  )

for (const depth of [0, 1, 2])
  test(`sections whose lines are all commented out have their defaults, at depth ${depth}`, async (t) => {
    const values = emptySections(knownKeys, depth)
    t.deepEqual(await template({ values }), await template())
    t.deepEqual(listBlockers(values), [])
  })
