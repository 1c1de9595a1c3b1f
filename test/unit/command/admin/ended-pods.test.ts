// Kubernetes keeps a Pod that has ended after an eviction or a node's shutdown.
import test from "ava"
import { findDaemons } from "../../../../command/admin/connect/daemons.ts"
import { findLoadBalancerClass } from "../../../../command/admin/manifests/load-balancer-class.ts"
import { createObjectSet } from "../../../../command/admin/manifests/objects.ts"
import { parseClusterObjects } from "../../../../command/admin/manifests/parse-objects.ts"
import { findMetallb } from "../../../../command/admin/metallb/installation.ts"
import { createForeignFilter } from "../../../../command/cli/collect/own-objects.ts"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { buildNamespace } from "../../../../lab/objects.ts"
import { connectTo } from "../../../support/kubernetes/client/fake-api.ts"

const namespace = "metallb-system"
const pod = (name: string, component: string, phase: string, image = "troupe", args: string[] = []) => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace, labels: { app: "metallb", component } },
  spec: { nodeName: name, containers: [{ name: component, image, args }] },
  status: { phase, podIP: "192.0.2.1" },
})

const evicted = pod("evicted", "controller", "Failed", "troupe", ["--lb-class=former"])
const pods = [
  evicted,
  pod("rebooted", "controller", "Succeeded"),
  pod("migrated", "controller", "Failed", "quay.io/metallb/controller:v0.14.9"),
  pod("node-2", "speaker", "Succeeded", "quay.io/metallb/speaker:v0.14.9"),
  pod("controller", "controller", "Running"),
  pod("node-1", "speaker", "Running"),
]

test("a command misses a Pod that has not started, but none that has ended", async (t) => {
  const api = await startEmbeddedApi({ listen: [{}], definitions: [], seeds: [buildNamespace(namespace)] })
  for (const one of [...pods, pod("node-3", "speaker", "Pending")]) api.objects.put(one)
  const cluster = await connectTo(api)
  t.teardown(async () => {
    await cluster.close()
    await api.close()
  })

  const { daemons, missing } = await findDaemons(cluster, {}, {})
  t.deepEqual(
    daemons.map(({ name }) => name),
    ["controller", "node-1"],
  )
  t.deepEqual(missing, ["node-3: the speaker Pod is not running"])
})

test("MetalLB's ended Pods are no installation", (t) => {
  t.is(findMetallb(pods, namespace), undefined)
})

test("the flags of an ended Pod do not count", (t) => {
  t.is(findLoadBalancerClass(pods, namespace), "")
})

test("an ended speaker is no candidate in a predicted election", (t) => {
  t.deepEqual(parseClusterObjects(createObjectSet(pods, namespace), namespace).speakers, new Set(["node-1"]))
})

test("the support archive keeps an ended Pod", (t) => {
  t.deepEqual(createForeignFilter(pods)(evicted), evicted)
})
