import { execFile } from "node:child_process"
import { promisify } from "node:util"
import type { ExecutionContext } from "ava"
import { startEmbeddedApi } from "../../../lab/api-server/index.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import type { JsonObject } from "../../../common/json.ts"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { helmProgram } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { notes, render, template } from "./helm.ts"
import { placeholderImage } from "../../../common/release.ts"

// Tests the chart's cluster lookups and its notes.

const test = requires(helmProgram)
const namespace = "metallb-system"

async function cluster(t: ExecutionContext, seeds: readonly JsonObject[] = [], known: typeof crds = []) {
  const installNamespace = { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } }
  const server = await startEmbeddedApi({ listen: [{}], definitions: known, seeds: [installNamespace, ...seeds] })
  t.teardown(() => server.close())
  return server.url
}

const configMap = (name: string, installNamespace: string, data: JsonObject) => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name, namespace: installNamespace },
  data,
})

requires(helmProgram, "kubectl")("the command in the notes creates a pool", async (t) => {
  const server = await cluster(t, [], crds)
  const { text } = await notes(server, { crds: { enabled: false } })
  t.notRegex(text, /Ignored|WARNING/)
  const script = `kubectl() { command kubectl --server=${server} --cache-dir=${temporaryDirectory()} "$@"; }\n${text.slice(text.indexOf("kubectl")).split("\n\n")[0]}`
  const { stdout } = await promisify(execFile)("sh", ["-ec", script])
  t.is(stdout, "ipaddresspool.metallb.io/first created\nl2advertisement.metallb.io/first created\n")
})

test("if pools exist, the notes explain how to list announcements", async (t) => {
  const pool = {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "first", namespace },
    spec: { addresses: ["192.0.2.0/24"] },
  }
  const { text } = await notes(await cluster(t, [pool], crds), { crds: { enabled: false } })
  t.regex(text, /kubectl -n metallb-system exec daemonset\/metallb-speaker -- \/troupe status/)
})

test("the notes name what is ignored, and a kube-proxy that answers ARP itself, on one screen", async (t) => {
  const proxy = "kind: KubeProxyConfiguration\nmode: ipvs\nipvs:\n  strictARP: false\n"
  const server = await cluster(t, [configMap("kube-proxy", "kube-system", { "config.conf": proxy })])
  const { text } = await notes(server, {
    frrk8s: { enabled: true },
    speaker: { bgpDebounceTimeout: 100 },
    controller: { image: { repository: "quay.io/metallb/controller" } },
  })
  const lines = text.trim().split("\n")
  t.deepEqual(lines.slice(-5, -1), [
    "Ignored: frrk8s. The speakers have BGP built in, and do not need frr-k8s.",
    "Ignored: speaker.bgpDebounceTimeout. It applies only with speaker.frr.enabled.",
    "Ignored: MetalLB's image repository. The image is Troupe's.",
    "WARNING: kube-proxy runs in IPVS mode without ipvs.strictARP: every node answers for every address. Set strictARP: true.",
  ])
  t.regex(lines.at(-1) ?? "", /--set controller\.deadNodes=fence/)
  t.true(lines.length <= 18, text)
})

test("the notes name the values that Cilium calls for, until they are set", async (t) => {
  const settings = { "kube-proxy-replacement": "true", "enable-host-firewall": "true" }
  const server = await cluster(t, [configMap("cilium-config", "kube-system", settings)])
  const listOptions = async (values: JsonObject) => [...((await notes(server, values)).text.match(/--set \S+/g) ?? [])]
  t.deepEqual(await listOptions({}), ["--set controller.deadNodes=fence", "--set speaker.layer2.bypassTc=true"])
  t.deepEqual(await listOptions({ controller: { deadNodes: "fence" }, speaker: { layer2: { bypassTc: true } } }), [])
})

test("keys without effect are accepted, and the notes name them", async (t) => {
  const { text } = await notes(await cluster(t), {
    enabled: true,
    controller: { tlsMinVersion: "VersionTLS12", tlsCipherSuites: "" },
    prometheus: { rbacProxy: { pullPolicy: "Never" } },
    speaker: { hostNetwork: false, image: { tag: "v0.14.9" }, readinessProbe: { port: 1 } },
  })
  t.deepEqual(text.match(/^Ignored.*/gm)?.slice(), [
    "Ignored: speaker.image.tag. v0.14.9 is a tag of MetalLB's image.",
    "Ignored: speaker.readinessProbe.port. All probes use speaker.livenessProbe.port.",
    "Ignored: controller.tlsMinVersion, prometheus.rbacProxy, speaker.hostNetwork. This chart has no such values.",
  ])
})

test("the chart refuses to replace a real image of Troupe by the placeholder, but not one of MetalLB", async (t) => {
  const withSpeaker = (args: readonly string[]) => {
    const containers = [{ name: "speaker", image: "registry.example/speaker:1", args }]
    const metadata = {
      name: "metallb-speaker",
      namespace,
      labels: { "app.kubernetes.io/managed-by": "Helm" },
      annotations: { "meta.helm.sh/release-name": "metallb", "meta.helm.sh/release-namespace": namespace },
    }
    return cluster(t, [
      { apiVersion: "apps/v1", kind: "DaemonSet", metadata, spec: { template: { spec: { containers } } } },
    ])
  }
  const server = await withSpeaker(["--history-dir=/dev/shm/troupe"])
  const placeholder = { speaker: { image: { repository: placeholderImage } } }
  t.regex(
    (await notes(server, placeholder)).text,
    /runs registry.example\/speaker:1, .* no node can pull.*speaker.image.repository/,
  )
  t.true((await notes(server, { speaker: { image: { repository: "registry.example/troupe" } } })).ok)
  t.true((await notes(await withSpeaker([]), placeholder)).ok)

  const withAddress = await withSpeaker(["--api-server-address=192.0.2.100"])
  for (const apiServer of [{}, { address: "192.0.2.101" }, { giveUp: "192.0.2.101" }])
    t.regex((await notes(withAddress, { apiServer })).text, /would end the API server's address 192.0.2.100/)
  for (const apiServer of [{ address: "192.0.2.100" }, { giveUp: "192.0.2.100" }])
    t.true((await notes(withAddress, { apiServer })).ok)
})

test("the chart does not hand a running API server's address to a missing BGPAdvertisement", async (t) => {
  const annotations = { "meta.helm.sh/release-name": "metallb", "meta.helm.sh/release-namespace": namespace }
  const metadata = {
    name: "metallb-speaker",
    namespace,
    annotations,
    labels: { "app.kubernetes.io/managed-by": "Helm" },
  }
  const containers = [{ name: "speaker", image: "troupe", args: ["--api-server-address=192.0.2.100"] }]
  const seeds = [
    { apiVersion: "apps/v1", kind: "DaemonSet", metadata, spec: { template: { spec: { containers } } } },
    { apiVersion: "metallb.io/v1beta1", kind: "BGPAdvertisement", metadata: { name: "api", namespace }, spec: {} },
  ]
  const server = await cluster(t, seeds, crds)
  const upgrade = (bgpAdvertisement: string) =>
    notes(server, {
      crds: { enabled: false },
      speaker: { image: { repository: "registry.example/troupe" } },
      apiServer: { address: "192.0.2.100", bgpAdvertisement },
    })
  t.regex((await upgrade("ap")).text, /has no BGPAdvertisement ap\b/)
  t.like(await upgrade("api"), { ok: true })
})

test("an address that is set again cannot stay given up", async (t) => {
  const { text } = await template({ values: { apiServer: { address: "192.0.2.100", giveUp: "192.0.2.100" } } })
  t.regex(text.slice(0, 500), /apiServer.giveUp: names the address in use/)
})

test("an API server's address that ends in a colon is an argument of both daemons", async (t) => {
  const manifests = await render({ values: { apiServer: { address: "2001:db8:1::" } } })
  t.is(JSON.stringify(manifests).split('"--api-server-address=2001:db8:1::"').length - 1, 2)
})

test("with the API server's address, speakers run on the control plane whatever tolerateMaster says", async (t) => {
  const values = { apiServer: { address: "192.0.2.100" }, speaker: { tolerateMaster: false } }
  t.true((await template({ values })).text.includes("key: node-role.kubernetes.io/control-plane"))
})

test("the chart does not replace a parent chart that has pools", async (t) => {
  const annotations = { "meta.helm.sh/release-name": "metallb", "meta.helm.sh/release-namespace": namespace }
  const metadata = { name: "parent", namespace, annotations }
  const pool = {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata,
    spec: { addresses: ["192.0.2.0/24"] },
  }
  const { text } = await notes(await cluster(t, [pool], crds), { crds: { enabled: false } })
  t.regex(text, /Helm would delete IPAddressPool parent/)
})

test("the notes warn of a memory limit that is too low, in any unit", async (t) => {
  const server = await cluster(t)
  async function listWarned(controller: string | number, speaker: string | number) {
    const limit = (memory: string | number) => ({ resources: { limits: { memory } } })
    const { text } = await notes(server, { controller: limit(controller), speaker: limit(speaker) })
    return [...text.matchAll(/WARNING: (\w+).resources.limits.memory/g)].map(([, daemon]) => daemon)
  }
  t.deepEqual(await listWarned("100Mi", "128M"), ["controller", "speaker"])
  t.deepEqual(await listWarned("0.25Gi", "128Mi"), [])
  t.deepEqual(await listWarned(300_000_000, 100_000_000), ["speaker"])
})

test("for a pool of leases, the notes name the command that edits its AddressSource", async (t) => {
  const metadata = { name: "initial", namespace, labels: { "troupe.dev/address-source": "initial" } }
  const spec = { addresses: ["192.0.2.7/32"] }
  const server = await cluster(t, [{ apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata, spec }], crds)
  const { text } = await notes(server, { crds: { enabled: false }, initialAddresses: "dhcp" })
  t.regex(text, /has no effect.*\nkubectl -n metallb-system edit addresssource initial\n/)
})

const record = configMap("troupe-initial-pool", namespace, {})
const ranges = ["10.1.1.240-10.1.1.250", "2001:db8::/124"]

requires(helmProgram, "kubectl")("after a fresh start, the command in the notes has the given value", async (t) => {
  for (const [initialAddresses, kind, spec] of [
    [ranges, "ipaddresspool", { addresses: ranges }],
    ["dhcp", "addresssource", { dhcp: { spare: 2 } }],
  ] as const) {
    const server = await cluster(t, [record], crds)
    const { text } = await notes(server, { crds: { enabled: false }, initialAddresses })
    t.notRegex(text, /now creates|Replace the range|had a pool/)
    const script = [
      `kubectl() { command kubectl --server=${server} --cache-dir=${temporaryDirectory()} "$@"; }`,
      text.slice(text.indexOf("kubectl")).split("\n\n")[0],
      `kubectl -n ${namespace} get ${kind} initial -o jsonpath='{.spec}'`,
    ]
    const { stdout } = await promisify(execFile)("sh", ["-ec", script.join("\n")])
    t.like(JSON.parse(stdout.split("\n").at(-1) ?? ""), spec)
  }
})

test("the notes promise a pool only if the controller will start with the value", async (t) => {
  const containers = [{ name: "controller", image: "troupe", args: [`--initial-addresses=${ranges.join()}`] }]
  const annotations = { "meta.helm.sh/release-name": "metallb", "meta.helm.sh/release-namespace": namespace }
  const labels = { "app.kubernetes.io/managed-by": "Helm" }
  const metadata = { name: "metallb-controller", namespace, annotations, labels }
  const controller = {
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata,
    spec: { template: { spec: { containers } } },
  }
  const server = await cluster(t, [controller], crds)
  const read = async (initialAddresses: readonly string[]) =>
    (await notes(server, { crds: { enabled: false }, initialAddresses })).text
  t.regex(await read(ranges), /only when the controller starts[^]*10\.1\.1\.240/)
  t.regex(await read(["192.0.2.0/28"]), /now creates the pool/)
})

test("while DHCP finds no server, the notes claim no pool", async (t) => {
  const metadata = { name: "initial", namespace }
  const source = { apiVersion: "troupe.dev/v1beta1", kind: "AddressSource", metadata, spec: { dhcp: {} } }
  const server = await cluster(t, [record, source], crds)
  const read = async (initialAddresses: string | readonly string[]) =>
    (await notes(server, { crds: { enabled: false }, initialAddresses })).text
  t.regex(await read("dhcp"), /AddressSource "initial" has no addresses yet/)
  t.notRegex(await read("dhcp"), /had a pool|kubectl apply/)
  t.regex(await read(ranges), /has no addresses yet[^]*"name": "first".*10\.1\.1\.240/)
})

test("the chart leaves a ConfigMap for BFD's ports alone that the user has created", async (t) => {
  const metadata = {
    name: "metallb-frr-k8s",
    namespace,
    labels: { "app.kubernetes.io/managed-by": "Helm" },
    annotations: {
      "meta.helm.sh/release-name": "metallb",
      "meta.helm.sh/release-namespace": namespace,
      "troupe.dev/kept-from": "metallb",
    },
  }
  const frrK8s = { apiVersion: "apps/v1", kind: "DaemonSet", metadata }
  const { text } = await notes(await cluster(t, [frrK8s, configMap("troupe-share-bfd-ports", namespace, {})]))
  t.regex(text, /MetalLB's frr-k8s stays/)
})
