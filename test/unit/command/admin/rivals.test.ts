import test from "ava"
import { checkRivals, findRivals } from "../../../../command/admin/health/rivals.ts"
import { checkMigration } from "../../../../command/cli/check/metallb/check.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { release } from "../../../../common/release.ts"

const find = (...objects: readonly JsonObject[]) => findRivals(objects).map(({ name, sign }) => `${name}: ${sign}`)

const node = (...words: readonly string[]) => ({
  apiVersion: "v1",
  kind: "Node",
  metadata: { name: "n1", annotations: { "k3s.io/node-args": JSON.stringify(words) } },
})
const pool = { apiVersion: "cilium.io/v2", kind: "CiliumLoadBalancerIPPool", metadata: { name: "old" } }
const settings = (namespace: string, data: JsonObject) => ({
  apiVersion: "v1",
  kind: "ConfigMap",
  metadata: { name: "cilium-config", namespace },
  data,
})

test("a server of k3s runs ServiceLB unless its options disable it", (t) => {
  for (const words of [[], ["--disable", "traefik"], ["--node-label", "servicelb"], ["--disable", "servicelb2"]])
    t.deepEqual(find(node("server", ...words)), ["k3s ServiceLB: Node n1"], words.join())
  for (const words of [
    ["--disable", "traefik", "--disable", "servicelb"],
    ["--disable", "traefik,servicelb"],
    ["--disable", "servicelb, traefik"],
    ["--disable=servicelb"],
  ])
    t.deepEqual(find(node("server", ...words)), [], words.join())
  t.deepEqual(find(node("agent")), [])
})

test("any pool of Cilium is a rival, unless Cilium leaves the Services without a class alone", (t) => {
  const off = settings("kube-system", { "default-lb-service-ipam": "none" })
  t.deepEqual(find(pool), ["Cilium LB IPAM: CiliumLoadBalancerIPPool old"])
  t.deepEqual([find(pool, off), find(pool, settings("cilium", { "enable-lb-ipam": "false" }))], [[], []])
  t.is(find(pool, off, settings("cilium", { "default-lb-service-ipam": "lbipam" })).length, 1)
  t.regex(checkRivals([pool])[0]?.fix?.[0]?.text ?? "", /defaultLBServiceIPAM/)
})

test("check goes on looking for rivals once Troupe runs, unless it has a class", (t) => {
  function check(...args: readonly string[]) {
    function build(kind: string, component: string) {
      const containers = [{ name: component, image: `${release.image}:${release.version}`, args: [component, ...args] }]
      const metadata = { name: component, namespace: "metallb-system", labels: { app: "metallb", component } }
      return { apiVersion: "apps/v1", kind, metadata, spec: { template: { metadata, spec: { containers } } } }
    }
    const objects = [build("DaemonSet", "speaker"), build("Deployment", "controller"), pool]
    const { installed, ready, findings } = checkMigration(objects, "metallb-system", release)
    return [installed?.isTroupe, ready, findings.length]
  }
  t.deepEqual(check(), [true, false, 1])
  t.deepEqual(check("--lb-class=mine"), [true, true, 0])
})
