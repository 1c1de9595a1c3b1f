import fs from "node:fs"
import type { ExecutionContext } from "ava"
import { fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { checkSessions } from "../../../command/admin/health/speakers.ts"
import { parseSessionState } from "../../../command/admin/status/node-sessions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout, getKubeconfigPath, type Host } from "../../../lab/layout.ts"
import { buildService, systemNamespace } from "../../../lab/objects.ts"
import { parseRoutes } from "../../../lab/router.ts"
import { runIpBatch, runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { defineMetallbSpeaker } from "../../support/lab/metallb.ts"
import { labTest, troupe } from "../../support/lab/support.ts"
import { frrSidecar, namespaces } from "../../support/prerequisites.ts"
import { isNightly, requires } from "../../support/requires.ts"

// One BGPPeer for two racks. The lab's router serves rack a, and its client serves rack b.

const metallb = process.env["TROUPE_TEST_METALLB"]
const asnLabel = "example.com/router-asn"

const statesPath = `/apis/troupe.dev/v1beta1/namespaces/${systemNamespace}/bgpsessionstates`
const limitMs = 240_000

const identify = (kind: string, name: string): LabObject => ({
  apiVersion: `metallb.io/${kind === "BGPPeer" ? "v1beta2" : "v1beta1"}`,
  kind,
  metadata: { name, namespace: systemNamespace },
})

async function startRacks(t: ExecutionContext, bgp: "native" | "frr") {
  t.timeout(600_000)
  const lab = await startTestLab(createLabLayout(`racks${process.pid}`, 2), { report: () => undefined }, { bgp })
  t.teardown(() => lab.stop())
  const { layout, kube, processes } = lab
  const [one, two] = layout.nodes as readonly [Host, Host]
  const birdc = async (name: string, ...args: readonly string[]) =>
    (await runProgram("birdc", ["-s", `${layout.directory}/${name}.ctl`, ...args])).out
  function startBird(name: string, { namespace, address }: Host, sessions: readonly string[], more = ""): void {
    const path = `${layout.directory}/${name}`
    const channels = "ipv4 { import all; export none; }; ipv6 { import all; export none; };"
    const protocols = sessions.map(
      (session, i) => `protocol bgp s${i} { ${session} error wait time 1, 1; ${channels} }`,
    )
    fs.writeFileSync(`${path}.conf`, [`router id ${address};`, "protocol device {}", more, ...protocols].join("\n"))
    processes.start({ name, namespace, command: "bird", args: ["-f", "-c", `${path}.conf`, "-s", `${path}.ctl`] })
  }
  const accept = (asn: number, address: string, local = "") =>
    `local ${local} as ${asn}; neighbor ${address} as 64512; passive on;`
  const readSession = async ({ name: node }: Host, peer = "racks") =>
    (await fetchSpeakerStatus(getDebugSocketPath(layout, node)).catch(() => null))?.sessions.find(
      ({ name }) => name === peer,
    )

  await processes.kill("router")
  await runIpBatch(layout.router.namespace, ["addr flush dev eth0 scope link", "addr add fe80::1/64 dev eth0 nodad"])
  await runIpBatch(one.namespace, ["addr flush dev eth0 scope link", "addr add fe80::11/64 dev eth0 nodad"])
  const common = [one.address, two.address, "192.0.2.51"]
  startBird(
    "a",
    layout.router,
    [...common.map((address) => accept(64601, address)), accept(64601, "fe80::11%eth0", "fe80::1")],
    'protocol radv { interface "eth0" { max ra interval 4; min delay 1; default lifetime 0; }; }',
  )
  startBird("b", layout.client, [accept(64602, two.address)])

  const prefix = "198.51.100.8/32"
  for (const [name, addresses] of Object.entries({ racks: [prefix], six: ["198.51.100.9/32", "2001:db8:2::8/128"] })) {
    await kube.apply({ ...identify("IPAddressPool", name), spec: { addresses } })
    await kube.apply({ ...identify("BGPAdvertisement", name), spec: { ipAddressPools: [name], peers: [name] } })
    await kube.apply(buildService(name, name, addresses.length === 2))
  }

  return {
    lab,
    one,
    two,
    birdc,
    startBird,
    readSession,
    setGateway: (node: Host, { address }: Host) => runIpBatch(node.namespace, [`route replace default via ${address}`]),
    patchNode: ({ name }: Host, metadata: object) =>
      kube.apply({ apiVersion: "v1", kind: "Node", metadata: { name, ...metadata } }),

    /** The spec's own address and AS number belong to no router. */
    applyPeer: (name: string, from: Readonly<Record<string, string>>, spec: object = {}) =>
      kube.apply({
        apiVersion: "metallb.io/v1beta2",
        kind: "BGPPeer",
        metadata: {
          name,
          namespace: systemNamespace,
          annotations: Object.fromEntries(Object.entries(from).map(([key, text]) => [`troupe.dev/${key}-from`, text])),
        },
        spec: { myASN: 64512, peerASN: 1, peerAddress: "198.18.0.1", connectTime: "1s", ...spec },
      }),

    expectRoute: (rack: string, ...hops: readonly string[]) =>
      pollUntil(
        `waiting for rack ${rack} to route via [${hops.join()}]`,
        limitMs,
        async () => {
          const output = await birdc(rack, "show", "route")
          const found = parseRoutes(output).find((route) => route.prefix === prefix)?.nextHops ?? []
          return output.includes("BIRD") && found.join() === hops.join()
        },
        200,
      ),

    expectReason: (node: Host, reason: string, peer?: string) =>
      pollUntil(
        `waiting for "${reason}"`,
        limitMs,
        async () => (await readSession(node, peer))?.lastError === reason,
        200,
      ),

    run: async (...args: readonly string[]) =>
      (await troupe([...args, `--kubeconfig=${getKubeconfigPath(layout)}`]).ended).out.replaceAll(/\s+/g, " "),
  }
}

type Racks = Awaited<ReturnType<typeof startRacks>>
const byRack = { "peer-address": "default-gateway", "peer-asn": `label:${asnLabel}` }

/** Gives each node its rack's gateway and label, one after the other. */
async function connectRacks(racks: Racks, whileUnlabeled?: () => Promise<void>): Promise<void> {
  const { lab, one, two } = racks
  await racks.applyPeer("racks", byRack)
  await racks.expectReason(one, "the node has no IPv4 default gateway")
  await racks.setGateway(one, lab.layout.router)
  await racks.setGateway(two, lab.layout.client)
  await racks.patchNode(one, { labels: { [asnLabel]: "64601" } })
  await racks.expectRoute("a", one.address)
  await racks.expectReason(two, `the Node has no label ${asnLabel}`)
  await whileUnlabeled?.()
  await racks.patchNode(two, { labels: { [asnLabel]: "64602" } })
  await racks.expectRoute("b", two.address)
}

/** Moves the second node to rack a and back. */
async function changeGateway(racks: Racks): Promise<void> {
  const { lab, one, two } = racks
  await racks.patchNode(two, { labels: { [asnLabel]: "64601" } })
  await racks.setGateway(two, lab.layout.router)
  await racks.expectRoute("a", one.address, two.address)
  await racks.expectRoute("b")
  await racks.patchNode(two, { labels: { [asnLabel]: "64602" } })
  await racks.setGateway(two, lab.layout.client)
  await racks.expectRoute("a", one.address)
  await racks.expectRoute("b", two.address)
}

/** Gives the first node a second gateway for a while. */
async function addGateway(t: ExecutionContext, racks: Racks): Promise<void> {
  const { lab, one, run } = racks
  // A viewer cannot ask the speakers, and has only their BGPSessionStates.
  const checkAsViewer = async () => {
    const states = await lab.kube.list(statesPath)
    return checkSessions(states.map(parseSessionState)).some(({ kind }) => kind === "session-at-risk")
  }

  await runIpBatch(one.namespace, ["route replace default nexthop via 192.0.2.1 nexthop via 192.0.2.5"])
  await pollUntil("waiting for the warning", limitMs, checkAsViewer, 200)
  t.regex(await run("status"), /next restart .* to racks on node-1 \(node-1: the default route has several next hops/)

  await racks.setGateway(one, lab.layout.router)
  await pollUntil("waiting for the warning to end", limitMs, async () => !(await checkAsViewer()), 200)
}

async function useLinkLocal(racks: Racks, source: string): Promise<void> {
  await runIpBatch(racks.one.namespace, ["route add default via fe80::1 dev eth0"])
  await racks.applyPeer(
    "six",
    { ...byRack, "peer-address": source },
    { peerAddress: "2001:db8::1", nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": racks.one.name } }] },
  )
  const hasRoute = async () => (await racks.birdc("a", "show", "route")).includes("2001:db8:2::8/128")
  await pollUntil("waiting for a route at fe80::1", limitMs, hasRoute, 200)
}

labTest("bird")(`one BGPPeer serves two racks, and has a way back${metallb ? " to MetalLB" : ""}`, async (t) => {
  const racks = await startRacks(t, "native")
  const { lab, one, two, run } = racks
  const { kube, layout, processes } = lab
  const listStates = () => kube.list(statesPath)
  const expectState = (name: string, text: string) =>
    pollUntil(`waiting for ${text} in ${name}`, limitMs, async () =>
      (await listStates()).some((state) => state.metadata.name === name && JSON.stringify(state).includes(text)),
    )
  await connectRacks(racks, async () => {
    await expectState("node-2.racks", "no label")
    t.regex(await run("status"), /racks is down on node-2, because the Node has no label example.com\/router-asn/)
    t.regex(await run("explain", "racks"), /node-2 does not announce: .*racks is down .*the Node has no label/)
    t.regex(await run("get", "peers"), /racks default-gateway varies/)
  })
  const before = await racks.readSession(one)
  await changeGateway(racks)
  await addGateway(t, racks)

  // A second BGPPeer shows when the speaker has seen that the route is gone.
  await racks.applyPeer("second", { "peer-address": "default-gateway:eth0" })
  await racks.expectReason(one, "BGPPeer racks already connects to 192.0.2.1 from this node", "second")
  await runIpBatch(one.namespace, ["route del default"])
  await racks.expectReason(one, "the node has no IPv4 default gateway on eth0", "second")
  await racks.setGateway(one, layout.router)
  await useLinkLocal(racks, "default-gateway")
  t.like(await racks.readSession(one), { state: "established", sinceMs: before?.sinceMs, downs: 0 })
  for (const name of ["second", "six"]) await kube.remove(identify("BGPPeer", name))

  // A CNI takes the node's own address, and Troupe a second one from an annotation.
  await runIpBatch(one.namespace, ["addr add 192.0.2.51/24 dev eth0"])
  await racks.applyPeer("racks", { ...byRack, "source-address": "annotation:example.com/source" })
  await racks.expectReason(one, "the Node has no annotation example.com/source")
  racks.startBird("cni", one, [
    `local ${one.address} as 64512; neighbor 192.0.2.1 as 64601; connect delay time 1; connect retry time 1;`,
  ])
  await racks.patchNode(one, { annotations: { "example.com/source": "192.0.2.51" } })
  await racks.patchNode(two, { annotations: { "example.com/source": two.address } })
  await racks.expectRoute("a", "192.0.2.51")
  await pollUntil(
    "waiting for the CNI",
    limitMs,
    async () => /Established/.test(await racks.birdc("cni", "show", "protocols")),
    200,
  )

  await expectState("node-1.racks", '"sourceAddress":"192.0.2.51"')
  await expectState("node-2.racks", `"sourceAddress":"${two.address}"`)
  t.regex(await run("cleanup"), /values by node in BGPPeer racks\..* troupe get peers --resolved/)
  const resolved = await run("get", "peers", "--resolved", "--output=json")
  const file = `${layout.directory}/resolved.json`
  fs.writeFileSync(file, resolved)
  const checked = await troupe(["config", "check", "--mode=frr", "--filename", file]).ended
  t.is(checked.code, 0, checked.out)
  const { items } = JSON.parse(resolved) as { readonly items: readonly LabObject[] }
  t.deepEqual(
    items.map(({ metadata }) => metadata.name),
    ["racks", "racks", "racks-2"],
  )

  for (const { name } of layout.nodes) await processes.kill(name)
  await racks.expectRoute("a")
  await racks.expectRoute("b")
  await kube.remove(identify("BGPPeer", "racks"))
  // MetalLB's native mode refuses IPv6 and connectTime.
  await kube.remove(identify("BGPAdvertisement", "six"))
  for (const item of items) await kube.apply({ ...item, spec: { ...(item["spec"] as object), connectTime: undefined } })
  for (const node of layout.nodes)
    if (metallb === undefined) lab.startSpeaker(node.name)
    else processes.start(defineMetallbSpeaker(lab, node, metallb))
  await racks.expectRoute("a", "192.0.2.51")
  await racks.expectRoute("b", two.address)
})

if (isNightly)
  requires(namespaces, frrSidecar).serial(
    "with FRR, one BGPPeer follows each node's gateway, also a link-local one",
    async (t) => {
      const racks = await startRacks(t, "frr")
      await connectRacks(racks)
      await changeGateway(racks)
      await addGateway(t, racks)
      await useLinkLocal(racks, "default-gateway:eth0")
      t.like(await racks.readSession(racks.one, "six"), { address: "eth0", transport: { interface: "eth0" } })
    },
  )
