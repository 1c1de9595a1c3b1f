import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import test from "ava"
import { describeMigration } from "../../../cli/commands/migrate-check.ts"
import { migrationCheck } from "../../../cli/migrate/check.ts"
import type { JsonObject } from "../../../kubernetes/client/json.ts"
import { startEmbeddedApi } from "../../../api-server/index.ts"
import { definitions } from "../../../kubernetes/resources/definitions.ts"
import { kubeconfig, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { frrConfiguration, frrDefinition, installedMetalLB } from "../../support/cli/installed-metallb.ts"
import { home, pool, service } from "../../support/cli/small-cluster.ts"

const check = (...objects: readonly JsonObject[]) => migrationCheck(objects, home, "1.2.3")
/** What is said, as `fate what`, without that all is well. */
const told = (...objects: readonly JsonObject[]) =>
  check(...objects).findings.flatMap(({ fate, what }) => (fate === "same" ? [] : [`${fate} ${what}`]))
const configMap = (name: string, namespace: string, data: JsonObject): JsonObject => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name, namespace },
  data,
})

test("MetalLB by manifests, native: nothing stands in the way, and the next command is there", (t) => {
  const found = check(...installedMetalLB())
  t.like(found, { ready: true, next: "kubectl apply -f troupe-1.2.3.yaml", installed: { version: "v0.16.1" } })
  t.deepEqual(
    found.findings.map(({ fate, what }) => `${fate} ${what}`),
    ["same BGP", "same configuration", "same Services"],
  )
  t.is(
    describeMigration(found),
    `MetalLB v0.16.1 in metallb-system, installed by manifests, BGP by the speakers

THE SAME
  BGP: the speakers speak it themselves; each session restarts once, node by
    node
  configuration: 1 IPAddressPool, 1 L2Advertisement stay as they are
  Services: addresses stay as they are (1 looked at)

Nothing was changed. The next command:
  kubectl apply -f troupe-1.2.3.yaml`,
  )
})

test("values of the Helm release that our chart ignores, refuses or does not know", (t) => {
  const values = {
    speaker: { bgpDebounceTimeout: 3000, tolerateMastr: false, image: { tag: "v0.14.9" } },
    controller: { image: { repository: "quay.io/metallb/controller" }, logLevel: "debug" },
    frrk8s: { enabled: true },
  }
  const found = check(...installedMetalLB({ values, bgp: "frr-k8s" }))
  t.false(found.ready)
  t.is(found.next, "helm upgrade lb troupe-1.2.3.tgz -n metallb-system --reset-then-reuse-values --wait")
  t.deepEqual(
    found.findings.flatMap(({ fate, what }) => (fate === "same" ? [] : [`${fate} ${what}`])),
    [
      "first value speaker.image.tag",
      "first value speaker.tolerateMastr",
      "ignored value frrk8s.enabled",
      "ignored value speaker.bgpDebounceTimeout",
      "ignored value controller.image.repository",
      "different BGP",
    ],
  )
  t.true(check(...installedMetalLB({ values: { speaker: { logLevel: "debug" } } })).ready)
})

test("a frr-k8s of people's own stays, with its sessions", (t) => {
  const values = { frrk8s: { enabled: true, external: true, namespace: "frr-k8s-system" } }
  const found = check(...installedMetalLB({ values, bgp: "frr-k8s" }), frrConfiguration("mine"))
  t.true(found.ready)
  t.deepEqual(
    found.findings.filter(({ what }) => what === "BGP").map(({ fate }) => fate),
    ["same"],
  )
})

test("an FRR beside the speakers goes on where the release asks for it, with lines of people's own", (t) => {
  const extras = configMap("bgpextras", home, { extras: "router bgp 1" })
  const values = { speaker: { frr: { enabled: true }, bgpDebounceTimeout: 3000 } }
  t.deepEqual(told(...installedMetalLB({ values, bgp: "frr" }), extras), [])
  t.deepEqual(told(...installedMetalLB({ values: {}, bgp: "frr" }), extras), [
    `lost ConfigMap ${home}/bgpextras`,
    "different BGP",
  ])
})

test("FRR configuration of people's own, and the line that keeps it", (t) => {
  const objects = [
    ...installedMetalLB({ values: {}, bgp: "frr-k8s" }),
    frrDefinition("frrconfigurations"),
    frrDefinition("frrnodestates"),
    frrDefinition("bgpsessionstates", { "helm.sh/resource-policy": "keep" }),
    frrConfiguration("metallb-n1"),
    frrConfiguration("mine"),
    configMap("bgpextras", home, { extras: "router bgp 1" }),
  ]
  t.deepEqual(told(...objects), [
    "first definitions of frrk8s.metallb.io",
    `lost ConfigMap ${home}/bgpextras`,
    `lost FRRConfiguration ${home}/mine`,
    "different BGP",
  ])
  t.is(
    check(...objects).findings[0]?.command,
    "kubectl annotate crd frrconfigurations.frrk8s.metallb.io frrnodestates.frrk8s.metallb.io helm.sh/resource-policy=keep",
  )
})

test("MetalLB by Argo CD, which renders the chart itself: its manifests would be a second load balancer", (t) => {
  const installed = installedMetalLB({ rendered: true, bgp: "frr-k8s" })
  const found = check(...installed, frrDefinition("frrconfigurations"), frrConfiguration("mine"))
  t.is(found.next, "put chart troupe-1.2.3.tgz in place of MetalLB's, where it is rendered, with the same release name")
  t.deepEqual(
    found.findings.flatMap(({ fate, what }) => (fate === "same" ? [] : [`${fate} ${what}`])),
    [
      "first definitions of frrk8s.metallb.io",
      `lost FRRConfiguration ${home}/mine`,
      "different Helm values",
      "different BGP",
    ],
  )
  t.regex(
    describeMigration(found),
    /^MetalLB v0\.16\.1 in metallb-system, installed by its chart without Helm, BGP by frr-k8s\n/,
  )
})

test("what else serves Services, or keeps ARP from working", (t) => {
  const daemonSet = (name: string, labels: JsonObject, container: JsonObject): JsonObject => ({
    apiVersion: "apps/v1",
    kind: "DaemonSet",
    metadata: { name, namespace: "kube-system", labels },
    spec: { template: { spec: { containers: [container] } } },
  })
  const vip = { image: "ghcr.io/kube-vip/kube-vip:v0.8.0", env: [{ name: "svc_enable", value: "true" }] }
  const proxy = (strictARP: boolean) =>
    configMap("kube-proxy", "kube-system", { "config.conf": `mode: ipvs\nipvs: {strictARP: ${strictARP}}\n` })
  const cloud = {
    apiVersion: "v1",
    kind: "Node",
    metadata: { name: "c" },
    spec: { providerID: "aws:///x/i-1" },
    status: {},
  }
  t.deepEqual(
    told(
      ...installedMetalLB(),
      daemonSet("svclb-web", { "svccontroller.k3s.cattle.io/svcname": "web" }, { image: "rancher/klipper-lb" }),
      daemonSet("kube-vip-ds", {}, vip),
      proxy(false),
      cloud,
    ),
    [
      "first k3s ServiceLB",
      "first kube-vip, DaemonSet kube-system/kube-vip-ds",
      "first kube-proxy",
      "different nodes at aws",
    ],
  )
  t.deepEqual(told(...installedMetalLB(), proxy(true)), [])
  t.deepEqual(told(...installedMetalLB(), daemonSet("kube-vip-ds", {}, { image: vip.image, env: [] })), [])
})

test("pools that we refuse, addresses that would change, a class that the manifests do not have", (t) => {
  t.deepEqual(told(...installedMetalLB(), pool("b", ["10.0.0.0/30"])).slice(0, 1), [`first IPAddressPool ${home}/b`])
  t.deepEqual(told(...installedMetalLB(), service("lost", { ip: "192.0.2.77" })), ["different Service default/lost"])
  t.deepEqual(told(...installedMetalLB({ controllerArgs: ["--lb-class=mine"] })), ["first flag --lb-class=mine"])
})

test("without MetalLB: how to install", (t) => {
  const found = check()
  t.like(found, { ready: true, findings: [] })
  t.regex(describeMigration(found), /^There is no MetalLB in this cluster\.\n[^]*\n {2}helm install metallb /)
})

test("from a real API server, with an exit code, and nothing is written", async (t) => {
  const server = await startEmbeddedApi({ listen: [{}], definitions })
  t.teardown(() => server.close())
  server.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: home } })
  for (const object of installedMetalLB({ values: { speaker: { image: { tag: "v0.14.9" } } } }))
    if (object["kind"] !== "Pod" && object["kind"] !== "Service") server.objects.put(object)
  const config = path.join(temporaryDirectory(), "config")
  fs.writeFileSync(config, kubeconfig(server.url))
  const revision = server.revision()
  const run = (...args: readonly string[]) =>
    new Promise<{ code: number; out: string }>((resolve) =>
      execFile(process.execPath, ["cli/main.ts", "migrate", "check", "--kubeconfig", config, ...args], (error, out) =>
        resolve({ code: error === null ? 0 : Number(error.code), out }),
      ),
    )
  // Where it runs is found, whatever the namespace.
  const { code, out } = await run("-n", "elsewhere")
  t.is(code, 2)
  t.regex(out, /^MetalLB v0\.16\.1 in metallb-system, installed by Helm release lb, /)
  t.regex(out, /DO THIS FIRST\n {2}value speaker\.image\.tag: /)
  t.is((JSON.parse((await run("-o", "json")).out) as JsonObject)["ready"], false)
  t.is(server.revision(), revision)
})
