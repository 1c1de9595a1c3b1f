import test from "ava"
import { checkBeforeInstall } from "../../../../command/cli/check/before-install.ts"
import { describeCheck } from "../../../../command/cli/check/text.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { installedMetalLB } from "../../../support/cli/installed-metallb.ts"

const machine = (name: string, operatingSystem = "linux", architecture = "amd64") => ({
  kind: "Node",
  metadata: { name },
  status: { nodeInfo: { operatingSystem, architecture } },
})
const named = (kind: string, name: string, more: JsonObject = {}) => ({
  kind,
  metadata: { name, namespace: "x" },
  ...more,
})
const check = (objects: readonly JsonObject[], minor = 34, forbidden: readonly string[] = []) => [
  ...checkBeforeInstall({
    objects,
    installNamespace: "metallb-system",
    installations: [],
    version: { major: 1, minor },
    forbidden,
  }),
]
const findings = (...objects: readonly JsonObject[]) =>
  check(objects).map(({ impact, subject }) => `${impact} ${subject}`)

test("a compatible installation has no blocker", (t) => {
  t.deepEqual(findings(machine("n1"), machine("n2", "linux", "arm64")), [])
})

test("blockers are listed", (t) => {
  const pod = named("Pod", "proxy", { spec: { hostNetwork: true, containers: [{ ports: [{ containerPort: 7946 }] }] } })
  t.deepEqual(findings({ ...pod, status: { phase: "Succeeded" } }), [])
  t.deepEqual(findings(pod), ["first port 7946"])
  t.deepEqual(findings(pod, ...installedMetalLB()), ["first port 7946"])
  t.deepEqual(findings(machine("pi", "linux", "arm"), ...installedMetalLB()), ["lost Node pi"])
  const labels = { "pod-security.kubernetes.io/enforce": "baseline" }
  t.deepEqual(findings({ kind: "Namespace", metadata: { name: "metallb-system", labels } }), [
    "first Namespace metallb-system",
  ])
  const old = check([], 20, ["create daemonsets"])
  t.deepEqual(
    old.map(({ subject }) => subject),
    ["Kubernetes 1.20", "RBAC permissions"],
  )
  t.regex(
    describeCheck({ findings: old, ready: false, next: "" }),
    /^Troupe would not work.*\n\nDO THIS FIRST\n {2}Kubernetes 1\.20: Troupe needs version 1\.25 or newer\n/,
  )
})

test("notes are listed", (t) => {
  t.deepEqual(findings(machine("w1", "windows")), ["different Node w1"])
  t.deepEqual(findings(named("DaemonSet", "calico-node")), ["different Calico"])
  t.deepEqual(findings(named("CustomResourceDefinition", "ciliumbgpclusterconfigs.cilium.io")), ["different Cilium"])
  t.deepEqual(findings(...installedMetalLB()), [])
})

test("only the ports that the speakers will use must be free", (t) => {
  const listBusy = (ways: Parameters<typeof installedMetalLB>[0], protocol = "TCP") => {
    const ports = [7472, 7946, 7947, 9120, 9121, 17472, 17473].map((hostPort) => ({ hostPort, protocol }))
    const pod = named("Pod", "agent", { spec: { containers: [{ ports }] } })
    return findings(pod, ...installedMetalLB(ways))
      .join(" ")
      .replaceAll("first port ", "")
  }
  const moved = { args: ["--port=7472"], env: [{ name: "METALLB_ML_BIND_PORT", value: "7947" }] }
  const speaker = { memberlist: { mlBindPort: 7947 }, livenessProbe: { port: 17473 } }

  t.is(listBusy({ values: { speaker, prometheus: { metricsPort: 9121 } } }), "7947 9121 17473")
  t.is(listBusy({ values: { speaker: { memberlist: { enabled: false } } } }), "9120 17472")
  t.is(listBusy({ speaker: moved }), "7947 9120 17472")
  t.is(listBusy({ speaker: moved, rendered: true }), "7947 9120 17472")
  t.is(listBusy({}, "UDP"), "7946")
})

test("a namespace that is being deleted is a blocker", (t) => {
  const metadata = { name: "metallb-system", deletionTimestamp: "2026-01-01T00:00:00Z" }
  t.deepEqual(findings({ kind: "Namespace", metadata }), ["first Namespace metallb-system"])
})
