import test from "ava"
import { checkDataPlane } from "../../../../command/cli/check/data-plane.ts"
import type { JsonObject } from "../../../../common/json.ts"

const object = (apiVersion: string, kind: string, namespace: string, name: string, rest: JsonObject = {}) => ({
  apiVersion,
  kind,
  metadata: { namespace, name },
  ...rest,
})
const nodes = ["a", "b", "c"].map((name) => object("v1", "Node", "", name))
const settings = (data: JsonObject, namespace = "kube-system") =>
  object("v1", "ConfigMap", namespace, "cilium-config", { data })
const cilium = (data: JsonObject) => [object("apps/v1", "DaemonSet", "kube-system", "cilium"), settings(data)]
const daemon = (kind: string, name: string, flag: string) =>
  object("apps/v1", kind, "metallb-system", name, {
    spec: { template: { spec: { containers: [{ name, args: [flag] }] } } },
  })
const check = (...objects: readonly JsonObject[]) =>
  Array.from(checkDataPlane(objects, "metallb-system"), ({ text, command }) => command ?? text)

const replaced = { "kube-proxy-replacement": "true", "routing-mode": "tunnel", "tunnel-protocol": "vxlan" }
const dsr = { ...replaced, "routing-mode": "native", "bpf-lb-algorithm": "maglev", "bpf-lb-mode": "dsr" }

test("fencing is advised where no Pod can be avoided, if it is off and has its three nodes", (t) => {
  const ipvs = object("v1", "ConfigMap", "kube-system", "kube-proxy", { data: { "config.conf": "mode: ipvs" } })
  for (const plane of [cilium(dsr), [ipvs]]) {
    t.deepEqual(check(...nodes, ...plane), ["--set controller.deadNodes=fence"])
    t.deepEqual(check(...nodes, ...plane, daemon("Deployment", "controller", "--dead-node-endpoints=fence")), [])
    t.deepEqual(check(...nodes.slice(1), ...plane), [])
  }
})

test("Cilium beside kube-proxy needs no setting, and a tenant's ConfigMap is not Cilium's", (t) => {
  t.deepEqual(check(...nodes, settings(replaced, "team"), ...cilium({ "kube-proxy-replacement": "false" })), [])
})

test("DSR is advised only where Cilium starts with it", (t) => {
  t.regex(check(...cilium(replaced)).join(), /reset when an address moves.*refuses to start with DSR and VXLAN\.$/)
  t.regex(check(...cilium({ ...replaced, "routing-mode": "native" })).join(), /loadBalancer\.mode=dsr\.$/)
  t.regex(check(...cilium({ ...replaced, "tunnel-protocol": "geneve" })).join(), /dsrDispatch=geneve\.$/)
  t.regex(check(...cilium({ ...dsr, "bpf-lb-algorithm": "random" })).join(), /algorithm=maglev/)
})

test("the host firewall is named until the heartbeats bypass it", (t) => {
  const firewall = cilium({ "enable-host-firewall": "true" })
  t.deepEqual(check(...firewall), ["--set speaker.layer2.bypassTc=true"])
  t.deepEqual(check(...firewall, daemon("DaemonSet", "speaker", "--heartbeats-bypass-tc")), [])
})
