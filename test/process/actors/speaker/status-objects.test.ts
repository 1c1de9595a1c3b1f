import test from "ava"
import { asArray, getObjectAt } from "../../../../common/json.ts"
import type { EmbeddedApi } from "../../../../lab/api-server/index.ts"
import { custom, embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { member, speaker } from "../../../support/speaker/harness.ts"
import { until } from "../../../support/until.ts"

/** Formats each object as `default/web@charlie eth0`, sorted. */
const summarize = (server: EmbeddedApi, kind: string) =>
  custom(server, kind)
    .map((object) => {
      const { node, serviceNamespace, serviceName, interfaces, peers } = getObjectAt(object, "status")
      const list = asArray(peers ?? interfaces).map((one) => (typeof one === "string" ? one : getObjectAt(one)["name"]))
      return `${String(serviceNamespace)}/${String(serviceName)}@${String(node)} ${list.join()}`.trim()
    })
    .sort()
    .join("; ")

/** Adds two nodes and one Service with this address to the API server. */
function populate({ objects }: EmbeddedApi, address: string): void {
  const metadata = { name: "web", namespace: "default" }
  for (const name of ["alpha", "charlie"]) {
    objects.put({ apiVersion: "v1", kind: "Node", metadata: { name, labels: { "kubernetes.io/hostname": name } } })
  }
  const resource = (kind: string, name: string, spec: object, apiVersion = "metallb.io/v1beta1") =>
    objects.put({ apiVersion, kind, metadata: { name, namespace: ours }, spec: { ...spec } })
  resource("IPAddressPool", "first", { addresses: ["192.0.2.0/24"] })
  resource("L2Advertisement", "l2", {})
  resource("BGPAdvertisement", "bgp", {})
  const peer = { myASN: 64500, peerASN: 64501, peerAddress: "10.0.0.254" }
  resource("BGPPeer", "router", peer, "metallb.io/v1beta2")
  objects.put({
    apiVersion: "v1",
    kind: "Service",
    metadata,
    spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
    status: { loadBalancer: { ingress: [{ ip: address }] } },
  })
  objects.put({
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: "web-1", namespace: "default", labels: { "kubernetes.io/service-name": "web" } },
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.244.0.1"], nodeName: "alpha", conditions: { ready: true, serving: true } }],
    ports: [{ port: 80 }],
  })
}

test("two speakers write status objects with leader and peers, and restore deleted ones", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  // Led by charlie while it is alive.
  populate(server, "192.0.2.10")
  const nodes = ["alpha", "charlie"]
  const speakers = await Promise.all(
    nodes.map(async (nodeName) => {
      pod(`speaker-${nodeName}`)
      const { api } = await client(`speaker-${nodeName}`)
      return speaker({ nodeName, api })
    }),
  )
  const [alpha, charlie] = speakers
  if (alpha === undefined || charlie === undefined) return t.fail()
  t.teardown(() => Promise.all(speakers.map(({ system }) => system.stop())))
  /** The API server runs on real time, and the speakers on virtual time. */
  const eventually = (holds: () => boolean, expected: string) =>
    until(async () => {
      if (holds()) return true
      for (const one of speakers) await one.pass(500)
      return false
    }, expected)
  const setMembers = async (...members: readonly string[]) => {
    for (const one of speakers) {
      await one.members(...members)
      await one.pass(2000)
    }
  }
  await setMembers(...nodes)

  const layer2 = () => summarize(server, "ServiceL2Status")
  const bgp = () => summarize(server, "ServiceBGPStatus")
  await eventually(() => layer2() === "default/web@charlie", "the leader's")
  await eventually(() => bgp() === "default/web@alpha router; default/web@charlie router", "one of each node")
  const state = (name: string) => custom(server, "ConfigurationState").find(({ metadata }) => metadata.name === name)
  for (const node of nodes) {
    await eventually(
      () => getObjectAt(state(`speaker-${node}`), "status")["result"] === "Valid",
      `the verdict of ${node}`,
    )
  }
  const owners = custom(server, "ServiceL2Status").flatMap((object) =>
    asArray(getObjectAt(object, "metadata")["ownerReferences"]).map((owner) => getObjectAt(owner)["name"]),
  )
  t.deepEqual(owners, ["speaker-charlie"])
  const peers = custom(server, "ServiceBGPStatus").map((object) => getObjectAt(object, "status")["peers"])
  t.deepEqual(peers, [["router"], ["router"]])

  await alpha.members("alpha", member("charlie", "dead"))
  await eventually(() => layer2() === "default/web@alpha", "alpha leads, and what charlie left is gone")
  await charlie.members(member("alpha"), member("charlie", "left"))
  await setMembers(...nodes)
  await eventually(() => layer2() === "default/web@charlie", "back")

  for (const [kind, plural, now] of [
    ["ServiceL2Status", "servicel2statuses", layer2],
    ["ServiceBGPStatus", "servicebgpstatuses", bgp],
  ] as const) {
    const [before, uids] = [now(), custom(server, kind).map(({ metadata }) => metadata.uid)]
    for (const { metadata } of custom(server, kind))
      server.objects.delete("metallb.io/v1beta1", kind, metadata.name ?? "", ours)
    const isNew = () => custom(server, kind).every(({ metadata }) => !uids.includes(metadata.uid))
    await eventually(() => now() === before && isNew(), `${plural} are there again`)
  }

  server.objects.put({
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "bad", namespace: ours },
    spec: { addresses: ["nonsense"] },
  })
  const summary = () => getObjectAt(state("speaker-charlie"), "status")["errorSummary"]
  await eventually(() => /^configuration error: .*pool "bad"/.test(String(summary())), "what is wrong")
  t.is(layer2(), "default/web@charlie", "the last valid configuration stays")
  server.objects.delete("metallb.io/v1beta1", "IPAddressPool", "bad", ours)
  await eventually(() => getObjectAt(state("speaker-charlie"), "status")["result"] === "Valid", "valid again")

  server.objects.delete("v1", "Service", "web", "default")
  await eventually(() => layer2() === "" && bgp() === "", "no status objects without an announcement")
})
