import { spawnSync } from "node:child_process"
import { readFileSync, rmSync } from "node:fs"
import { fileURLToPath } from "node:url"
import * as fc from "fast-check"
import { parse } from "yaml"
import { metallbComponents, findDaemonContainer } from "../../../command/cli/check/installed.ts"
import { getEffectiveValue, predictSettings, readSettings } from "../../../command/cli/check/metallb/settings.ts"
import { parseAddressRange } from "../../../config/pools.ts"
import patterns from "../../../deploy/chart/files/patterns.json" with { type: "json" }
import { speakerFlags, controllerFlags } from "../../../daemon/flags/daemon.ts"
import { type Flag, parseFlags } from "../../../daemon/flags/parse.ts"
import { asArray, getObjectAt, asString, asStringArray } from "../../../common/json.ts"
import { helmProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { differences } from "./differences.ts"
import { chartWith, render, template } from "./helm.ts"
import { type Manifest, manifestsIn, nameOf } from "./manifests.ts"
import { release } from "../../../common/release.ts"

const test = requires(helmProgram)
const read = (file: string) => readFileSync(new URL(file, import.meta.url), "utf8")
const metallbValues = parse(read("../../support/deploy/metallb-values.yaml"), { merge: true }) as object

const base = spawnSync("kubectl", ["kustomize", fileURLToPath(new URL("../../../deploy", import.meta.url))], {
  encoding: "utf8",
})
const withKubectl = requires(helmProgram, "kubectl")

withKubectl(
  "with scrape annotations and frr-k8s to replace, the chart installs what the plain manifests install",
  async (t) => {
    const migration = readFileSync("deploy/from-frr-k8s.yaml", "utf8")
    const plain = manifestsIn(`${base.stdout}---\n${migration}`).filter(({ kind }) => kind !== "Namespace")
    const chart = (
      await render({ values: { prometheus: { scrapeAnnotations: true }, frrk8s: { enabled: true } } })
    ).map(plainNames)
    t.is(chart.length, plain.length)
    t.deepEqual(differences(plain.map(withoutLabels), chart.map(withoutLabels)), [])
  },
)

test("without a cluster, only frrk8s.enabled grants the FRRConfigurations of all namespaces", async (t) => {
  async function listGrantingKinds(frrk8s: object): Promise<readonly string[]> {
    const objects = await render({ values: { frrk8s }, apiVersions: ["frrk8s.metallb.io/v1beta1"] })
    const granting = objects.filter(({ rules }) => JSON.stringify(rules ?? []).includes("frrconfigurations"))
    return [...new Set(granting.map(({ kind }) => asString(kind)))].sort()
  }
  t.deepEqual(await listGrantingKinds({}), ["Role"])
  t.deepEqual(await listGrantingKinds({ external: true }), ["Role"])
  t.deepEqual(await listGrantingKinds({ enabled: true }), ["ClusterRole", "Role"])
})

/** Normalizes an object, because the chart prefixes names with the release and uses other label keys. */
function plainNames(object: Manifest): Manifest {
  const text = JSON.stringify(object)
    .replaceAll(/"metallb:/g, '"metallb-system:')
    .replaceAll(
      /"metallb-(controller|speaker|connection-draining-speaker|memberlist|pod-lister|take-over-frr-k8s|viewer|debugger)"/g,
      '"$1"',
    )
    .replaceAll("app.kubernetes.io/name", "app")
    .replaceAll("app.kubernetes.io/component", "component")
    .replaceAll('"app.kubernetes.io/instance":"metallb",', "")
    // Kubernetes' defaults, which values.yaml spells out.
    .replaceAll(/"(initialDelaySeconds":0|successThreshold":1),/g, "")
    .replaceAll(',"helm.sh/resource-policy":"keep"', "")
    .replaceAll('"annotations":{"helm.sh/resource-policy":"keep"},', "")
  return JSON.parse(text) as Manifest
}

/** Removes the object's own labels. Those of Pods and selectors stay. */
const withoutLabels = (object: Manifest): Manifest => {
  const { labels: _, ...metadata } = getObjectAt(object, "metadata")
  return { ...object, metadata }
}

test("a release name may look like another YAML type", async (t) => {
  const isText = (value: unknown) => typeof value === "string"
  for (const release of ["123", "true", "null", "1.5"])
    for (const object of await render({ release, values: { nameOverride: "7" } })) {
      const { labels } = getObjectAt(object, "metadata")
      const { template, selector } = getObjectAt(object, "spec")
      const all = [labels, getObjectAt(template, "metadata")["labels"], getObjectAt(selector)["matchLabels"]]
      for (const one of all) t.true(Object.values(getObjectAt(one)).every(isText), `${release}: ${nameOf(object)}`)
    }
  // For Kubernetes `on` is true, though not for YAML 1.2.
  t.regex((await template({ release: "on" })).text, /^ +app\.kubernetes\.io\/instance: "on"$/m)
})

test("rendering without a cluster is deterministic", async (t) => {
  const [one, other] = [await template({ values: metallbValues }), await template({ values: metallbValues })]
  t.true(one.ok, one.text)
  t.is(one.text, other.text)
})

test("the chart leaves out what the controller writes, so that Argo CD and Flux find nothing to undo", async (t) => {
  const objects = await render()
  t.notRegex(JSON.stringify(objects), /caBundle/)
  const secrets = objects.filter(({ kind }) => kind === "Secret")
  t.true(secrets.length > 0)
  for (const secret of secrets) t.false("data" in secret || "stringData" in secret, nameOf(secret))
})

test("a file with every key of MetalLB's chart renders, with our images beside FRR's", async (t) => {
  const objects = await render({ values: metallbValues })
  const images = objects.flatMap((object) =>
    containersOf(object).map(({ name, image }) => `${asString(name)} ${asString(image).split(":")[0]}`),
  )
  t.deepEqual(images.sort(), [
    `controller ${release.image}`,
    "frr quay.io/frrouting/frr",
    `frr-metrics ${release.image}`,
    "reloader quay.io/frrouting/frr",
    `speaker ${release.image}`,
  ])
})

test("FRR's reloader can write its log file, and no daemon of FRR opens a port for its command line", async (t) => {
  const objects = await render({ values: { speaker: { frr: { enabled: true } } } })
  const reloader = objects.flatMap(containersOf).find(({ name }) => name === "reloader")
  t.regex(JSON.stringify(reloader?.["volumeMounts"]), /"mountPath":"\/var\/log\/frr"(?!,"readOnly)/)
  const startup = objects.find((object) => nameOf(object).endsWith("frr-startup"))
  const options = asString(getObjectAt(startup, "data")["daemons"])
  for (const daemon of ["mgmtd", "zebra", "staticd", "bgpd", "bfdd"])
    t.regex(options, new RegExp(`^${daemon}_options="-P 0 `, "m"))
})

test("values of MetalLB's older charts keep their effect, and its image tag is not used", async (t) => {
  const speaker = { image: { tag: "v0.14.9" }, securityContext: { runAsUser: 0 }, tolerations: {} }
  const objects = await render({
    values: { speaker, prometheus: { speakerMetricsTLSSecret: "own" }, configInline: false },
  })
  const daemonSet = JSON.stringify(objects.find(({ kind }) => kind === "DaemonSet"))
  t.regex(daemonSet, /--metrics-cert-dir.*"secretName":"own"/)
  t.notRegex(daemonSet, /v0\.14\.9|runAsNonRoot/)
})

test("a default request never exceeds a limit, and never replaces a request", async (t) => {
  const controller = { resources: { limits: { cpu: "5m" }, requests: { memory: 0 } } }
  const objects = await render({ values: { controller, speaker: { resources: { limits: { memory: "48Mi" } } } } })
  t.deepEqual(
    objects.flatMap(containersOf).map(({ name, resources }) => [name, resources]),
    [
      ["speaker", { limits: { memory: "48Mi" }, requests: { cpu: "50m" } }],
      ["controller", controller.resources],
    ],
  )
})

test("the chart accepts every address range that the controller accepts, and rejects common typos", async (t) => {
  const pattern = new RegExp(patterns.properties.initialAddresses.items.pattern)
  const ip = fc.oneof(
    fc.ipV4(),
    fc.ipV6(),
    fc.ipV4().map((text) => `::ffff:${text}`),
  )
  const cidr = fc.tuple(ip, fc.nat(130)).map((parts) => parts.join("/"))
  const range = fc.tuple(ip, fc.constantFrom("-", " - "), ip).map((parts) => parts.join(""))
  await fc.assert(
    fc.property(fc.oneof(cidr, range), (text) => !parseAddressRange(text).ok || pattern.test(text)),
    { numRuns: 5_000 },
  )
  for (const text of [
    "192.0.2.300/32",
    "192.0.2/24",
    "192.0.2.10-50",
    "192.0.2.1-fd00::1",
    "fd00::/129",
    "fd00::12345/128",
  ])
    t.notRegex(text, pattern)
})

const names: readonly (readonly [string, string, object, string])[] = [
  ["the release's name, where it contains metallb", "my-metallb", {}, "my-metallb-speaker"],
  ["else with -metallb behind it", "prod", {}, "prod-metallb-speaker"],
  ["with another name", "prod", { nameOverride: "lb" }, "prod-lb-speaker"],
  ["or a whole one", "prod", { fullnameOverride: "lb" }, "lb-speaker"],
]
for (const [title, release, values, expected] of names) {
  test(`names are those of MetalLB's chart: ${title}`, async (t) => {
    const objects = await render({ release, values })
    const speaker = objects.find(({ kind }) => kind === "DaemonSet")
    t.is(getObjectAt(speaker, "metadata")["name"], expected)
    t.deepEqual(getObjectAt(speaker, "spec", "selector")["matchLabels"], {
      "app.kubernetes.io/name": "nameOverride" in values ? "lb" : "metallb",
      "app.kubernetes.io/instance": release,
      "app.kubernetes.io/component": "speaker",
    })
  })
}

test("CRDs survive an uninstall, and use the conversion webhook in the release's namespace", async (t) => {
  const definitions = (await render({ namespace: "balancers" })).filter(
    ({ kind }) => kind === "CustomResourceDefinition",
  )
  t.is(definitions.length, Object.keys(readDefinitions()).length)
  for (const definition of definitions)
    t.like(
      getObjectAt(definition, "metadata", "annotations"),
      { "helm.sh/resource-policy": "keep", "argocd.argoproj.io/sync-options": "Prune=false" },
      nameOf(definition),
    )
  const peers = definitions.find((definition) => nameOf(definition).endsWith("bgppeers.metallb.io"))
  const { service } = getObjectAt(peers, "spec", "conversion", "webhook", "clientConfig")
  t.is(getObjectAt(service)["namespace"], "balancers")
})

const readDefinitions = () =>
  (parse(read("../../../deploy/kustomization.yaml")) as { resources: string[] }).resources.filter((file) =>
    file.startsWith("crds/"),
  )

const refused: readonly (readonly [object, string])[] = [
  [
    { initialAddresses: ["192.0.2.0/28", "192.168.1.240-250"] },
    'initialAddresses[1]: "192.168.1.240-250" must be a range such as 192.0.2.240-192.0.2.250, or a CIDR such as 192.0.2.240/32 for one address.',
  ],
  [{ initialAddresses: "192.0.2.0/28" }, 'initialAddresses: "192.0.2.0/28" must be dhcp or a list, as in --set'],
  [{ speaker: { frr: { image: { digest: "abc" } } } }, 'speaker.frr.image.digest: "abc" must be sha256:'],
  // Each version of Helm has its own words for what the schema rejects. Only the key is ours.
  [{ speaker: { logLevel: "verbose" } }, "logLevel"],
  [{ initialAddresses: ["192.0.2.0/24"], controller: { enabled: false } }, "Add --set controller.enabled=true"],
  [{ configInline: { "address-pools": [] } }, "MetalLB's tool configmaptocrs writes them from your old configuration."],
  [
    { controller: { image: { repository: "registry.example/metallb/controller" } } },
    "controller.image.repository: registry.example/metallb/controller is a mirror of MetalLB's image. Copy Troupe's image to your registry, and add --set controller.image.repository=REGISTRY/troupe.",
  ],
  [
    { speaker: { image: { repository: "registry.example/metallb/speaker" } } },
    "speaker.image.repository: registry.example/metallb/speaker is a mirror of MetalLB's image. Copy Troupe's image to your registry, and add --set speaker.image.repository=REGISTRY/troupe.",
  ],
  [
    { speaker: { memberlist: { enabled: false }, nodeSelector: { zone: "a" } } },
    "speaker.nodeSelector: must be empty when speaker.memberlist.enabled is false.",
  ],
  [
    { prometheus: { podMonitor: { enabled: true }, serviceMonitor: { enabled: true } } },
    "podMonitor.enabled and serviceMonitor.enabled cannot both be true.",
  ],
  [{ prometheus: { podMonitor: { enabled: true } } }, "prometheus.serviceAccount: must be set"],
  [
    { prometheus: { podMonitor: { enabled: true }, serviceAccount: "prometheus" } },
    "prometheus.namespace: must be set, so that Prometheus gets the permission to find these Pods.",
  ],
  [
    { frrk8s: { external: true }, speaker: { frr: { enabled: true } } },
    "speaker.frr.enabled and frrk8s.external cannot both be true. A router accepts one BGP session from a node.",
  ],
  [
    { frrk8s: { external: true, secretPassthrough: true } },
    "frrk8s.secretPassthrough: needs frrk8s.external=true and frrk8s.namespace.",
  ],
]
for (const [values, message] of refused) {
  test(`the chart rejects ${JSON.stringify(values)}`, async (t) => {
    const { ok, text } = await template({ values })
    t.false(ok)
    t.true(text.includes(message), text)
  })
}

test("the schema has no pattern, which Helm would print as its error message", (t) => {
  t.notRegex(read("../../../deploy/chart/values.schema.json"), /"pattern":/)
})

test("with another chart's defaults from --reuse-values, the first error names the alternative", async (t) => {
  const directory = chartWith({ "values.yaml": "controller: {image: {tag: }}\nspeaker: {image: {tag: }}\n" })
  t.teardown(() => rmSync(directory, { recursive: true }))
  const { ok, text } = await template({ chart: directory })
  t.false(ok)
  t.regex(text, /Use --reset-then-reuse-values: it keeps the values that you set/)
})

test("only chaos.enabled lets anyone crash actors", async (t) => {
  t.notRegex(JSON.stringify(await render({ values: {} })), /debug-kill|troupe-chaos/)
  const enabled = JSON.stringify(await render({ values: { chaos: { enabled: true } } }))
  t.is(enabled.match(/--debug-kill/g)?.length, 2)
})

const all: readonly (readonly [string, object])[] = [
  ["defaults", {}],
  ["chaos", { chaos: { enabled: true } }],
  [
    "every flag",
    { ...metallbValues, speaker: { gratuitousARPInterval: 9, layer2: { liveness: false, conflicts: "cease" } } },
  ],
  [
    "a witness",
    { speaker: { witness: { url: "rediss://w", passwordSecret: { name: "w" }, caSecret: { name: "w" } } } },
  ],
]
for (const [title, values] of all) {
  test(`the daemons accept every flag that the chart sets: ${title}`, async (t) => {
    for (const object of await render({ values })) {
      for (const { name, args, env } of containersOf(object)) {
        const set = asArray(env).map((one) => [asString(getObjectAt(one)["name"]), asString(getObjectAt(one)["value"])])
        const flags: readonly Flag[] = name === "speaker" ? speakerFlags : controllerFlags
        const parsed = parseFlags(flags, asStringArray(args), Object.fromEntries(set) as Record<string, string>)
        t.true(parsed.ok, parsed.ok ? "" : parsed.error)
        const known = flags.map((flag) => flag.env)
        for (const [variable] of set) t.true(known.includes(variable), variable)
      }
    }
  })
}

test("troupe check predicts the flags and variables of the chart and of the manifests", async (t) => {
  const inputs = [
    {},
    getObjectAt(metallbValues),
    {
      nameOverride: "lb",
      frrk8s: { external: true, namespace: "frr", secretPassthrough: true },
      speaker: { extraArgs: ["--capture=false"] },
    },
    {
      speaker: { memberlist: { enabled: false }, bgpDebounceTimeout: 5, gratuitousARPInterval: 30 },
      prometheus: { speakerMetricsTLSSecret: "own" },
    },
  ]
  for (const values of [undefined, ...inputs]) {
    const objects = values
      ? await render({ release: "prod", values })
      : metallbComponents.flatMap((name) => manifestsIn(read(`../../../deploy/${name}.yaml`)))
    for (const component of metallbComponents) {
      const actual = readSettings(
        component,
        objects.map((object) => findDaemonContainer(object, component)).find(Boolean) ?? {},
      )
      const predicted = predictSettings(component, values && { releaseName: "prod", chartName: "metallb", values })
      for (const setting of [...actual.keys(), ...predicted.keys()])
        t.is(getEffectiveValue(component, predicted, setting), getEffectiveValue(component, actual, setting), setting)
    }
  }
})

const containersOf = (object: Manifest) =>
  asArray(getObjectAt(object, "spec", "template", "spec")["containers"]).map((container) => getObjectAt(container))

test("the ServiceMonitors give the Prometheus jobs the names that they have with MetalLB", async (t) => {
  const objects = await render({ values: { prometheus: { serviceMonitor: { enabled: true }, rbacPrometheus: false } } })
  const jobs = ["controller", "speaker"].map((component) => {
    const name = `metallb-${component}-monitor`
    const find = (wanted: string) => objects.find((object) => getObjectAt(object, "metadata")["name"] === wanted)
    const { jobLabel } = getObjectAt(find(name), "spec")
    const service = getObjectAt(find(`${name}-service`), "metadata")
    return getObjectAt(service, "labels")[asString(jobLabel)] ?? service["name"]
  })
  t.deepEqual(jobs, ["metallb-controller-monitor-service", "metallb"])
})

test("no disruption budget blocks the drain of the only worker", async (t) => {
  t.false((await render({ values: {} })).some(({ kind }) => kind === "PodDisruptionBudget"))
})
