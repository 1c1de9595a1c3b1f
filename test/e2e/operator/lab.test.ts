// Maintenance and roll-outs that go wrong.
import assert from "node:assert/strict"
import fs from "node:fs"
import { fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import * as actions from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { getName } from "../../../kubernetes/client/connection/metadata.ts"
import { get } from "../../support/cli/get.ts"
import { labTest, troupe } from "../../support/lab/support.ts"
import { bgp, layer2, peer, pool, service } from "../diagnose/broken-services.ts"
import { listen } from "../diagnose/fixture.ts"
import { rule, sh } from "../diagnose/injected-faults.ts"

const test = labTest("bird", "birdc", "nft", "setpriv")

test("a drain counts only nodes that announce, or can, and one without NET_RAW is not ready", async (t) => {
  t.timeout(240_000)
  const lab = await startTestLab(createLabLayout(`slips${process.pid}`, 2), { report: () => undefined })
  t.teardown(() => lab.stop())
  const [first, second] = lab.layout.nodes
  if (first === undefined || second === undefined) throw new Error("the lab needs two nodes")
  const run = (...args: readonly string[]) => troupe([...args, "--lab", lab.layout.name]).ended
  const getStatus = (node: string) => fetchSpeakerStatus(getDebugSocketPath(lab.layout, node), { services: "all" })
  async function expectRefusal(reason: RegExp) {
    const { code, out } = await run("drain", "node-1", "--wait")
    t.regex(out, reason)
    t.is(code, 1)
    t.is((await getStatus("node-1"))?.ineligibleReason, undefined)
  }

  // The BGPPeer selects both nodes, but the session of one never comes up.
  const firewall = rule(second, "inet", "input", "tcp sport 179 drop")
  await firewall.inject()
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  const routed = await actions.addService(lab, "shop", "routed")
  const waitForPrefix = (node: string) =>
    pollUntil(`waiting for the prefix of ${node}`, 60_000, async () =>
      (await getStatus(node))?.sessions.some(({ prefixesSent }) => prefixesSent > 0),
    )
  await waitForPrefix("node-1")
  await expectRefusal(/No other node has a BGP session for these Services:\n {2}default\/shop\n.*--force/)
  await actions.waitForHttpResponse(lab, routed)
  t.like(await run("drain", "node-1", "--wait", "--force"), { code: 0 })
  t.regex((await run("drain", "node-1", "--status")).out, /default\/shop .* no other node was seen to announce it/)
  t.like(await run("drain", "node-1", "--wait", "--timeout=1s"), { code: 2 }, "a second call misses the lost route")
  await run("undrain", "node-1", "--wait")
  await firewall.repair()
  await Promise.all(["node-1", "node-2"].map(waitForPrefix))

  // Only one node is cabled to a second network.
  await sh(
    first,
    "ip link add eth1 up type veth peer name away; ip link set away up; ip address add 203.0.113.129/25 dev eth1",
  )
  const preference = { matchLabels: { "kubernetes.io/hostname": "node-1" } }
  const outer = service("outer", { annotations: { "address-pool": "outer" } })
  const preferred = layer2("outer", { preferredNodeSelectors: [{ weight: 1, preference }] })
  for (const object of [pool("outer", "203.0.113.200/32"), preferred, outer]) await lab.kube.apply(object)
  const waitForStatus = (node: string, text: string) =>
    pollUntil(`waiting for ${text} on ${node}`, 30_000, async () =>
      JSON.stringify(await getStatus(node)).includes(text),
    )
  await Promise.all([waitForStatus("node-1", '"leader":"node-1"'), waitForStatus("node-2", "203.0.113.128/25")])
  await expectRefusal(/node-2, has no address in the subnet of 203.0.113.200:\n {2}default\/outer\n/)
  await lab.kube.apply(layer2("outer", { interfaces: ["eth1"] }))
  await waitForStatus("node-1", '"lastResort":"no-interface"')
  await expectRefusal(/No other node can announce these Services by layer 2:\n {2}default\/outer\n/)

  await lab.kube.remove(outer)
  await pollUntil("waiting for the deletion", 30_000, async () => (await getStatus("node-1"))?.counts.layer2 === 0)
  // No node has ever had a session for this route, so no call must wait for it.
  for (const object of [
    peer("dead", { peerAddress: "192.0.2.99" }),
    pool("dead", "198.18.0.1/32"),
    bgp("dead", { peers: ["dead"] }),
    service("dead", { annotations: { "address-pool": "dead" } }),
  ])
    await lab.kube.apply(object)
  await pollUntil("waiting for the dead route", 30_000, async () => (await getStatus("node-1"))?.counts.bgp === 2)
  for (const call of ["first", "second"]) {
    const { code, out } = await run("drain", "node-1", "--wait")
    t.regex(out, /default\/dead +bgp .* no working route[^]*default\/shop +bgp .* node node-2 announces the Service/)
    t.is(code, 0, call)
  }
  await lab.kube.remove(peer("dead", {}))
  await actions.waitForRoute(lab, `${routed}/32`, ["node-2"])

  const words = fs.readFileSync(`/proc/${lab.processes.pid("node-2")}/cmdline`, "utf8").split("\0")
  await lab.processes.kill("node-2")
  const args = ["--bounding-set=-net_raw", "--inh-caps=-net_raw", ...words.slice(0, -1)]
  lab.processes.start({ name: "node-2", namespace: second.namespace, command: "setpriv", args })
  const socketPath = getDebugSocketPath(lab.layout, "node-2")
  const readReadiness = async () => (await get({ socketPath }, "/readyz").catch(() => undefined))?.body ?? ""
  const settled = await pollUntil(
    "waiting for the speaker",
    60_000,
    async () => /^ok|NET_RAW/.exec(await readReadiness())?.[0],
  )
  t.is(settled, "NET_RAW")
  for (const object of await lab.kube.list("/apis/metallb.io/v1beta1/namespaces/metallb-system/l2advertisements"))
    await lab.kube.remove(layer2(getName(object)))
  await pollUntil("waiting for a speaker of BGP alone", 60_000, async () => (await readReadiness()) === "ok\n")

  // A BGPAdvertisement without a BGPPeer carries no traffic, so it must not prevent a drain.
  for (const object of await lab.kube.list("/apis/metallb.io/v1beta2/namespaces/metallb-system/bgppeers"))
    await lab.kube.remove({ ...object, apiVersion: "metallb.io/v1beta2", kind: "BGPPeer" })
  await pollUntil("waiting for the peer to go", 30_000, async () => (await getStatus("node-2"))?.sessions.length === 0)
  t.like(await run("drain", "node-2", "--wait"), { code: 0 })
})

test("status repeats the error of a speaker whose gossip port is taken, as the only problem", async (t) => {
  t.timeout(120_000)
  const lab = await startTestLab(createLabLayout(`taken${process.pid}`, 3), { report: () => undefined })
  t.teardown(() => lab.stop())
  await actions.waitForConvergence(lab)
  const { name, namespace } = lab.layout.nodes[2] ?? assert.fail("the lab needs three nodes")
  await lab.processes.kill(name)
  const stranger = await listen({ ...lab.layout.client, namespace }, 7946)
  t.teardown(() => stranger.kill())
  lab.startSpeaker(name)
  const expected = /^1 problem found:\n {2}node-3: .*gossip cannot (bind|listen).* port 7946/
  const { out } = await pollUntil("waiting for the error", 60_000, async () => {
    const ended = await troupe(["status", "--lab", lab.layout.name]).ended
    return expected.test(ended.out) && ended
  })
  t.notRegex(out, /gossip key|not joined/)
})
