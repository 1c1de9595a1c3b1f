// `troupe diagnose` with a VLAN on which the nodes have no address, and with a BGP session in a VRF.
import fs from "node:fs"
import test from "ava"
import { addService, waitForConvergence } from "../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../lab/lab.ts"
import { createLabLayout as layoutOf, nodeAsn, routerAsn } from "../../lab/layout.ts"
import { pollUntil } from "../../lab/wait.ts"
import { bgp, layer2, peer, pool } from "../e2e/diagnose/broken-services.ts"
import { diagnoseLab } from "../e2e/diagnose/diagnose-lab.ts"
import { interceptWithTc } from "../e2e/diagnose/fixture.ts"
import { servingNodes } from "./client.ts"
import { addVlan, bondNodes, shell } from "./wiring.ts"

const layout = layoutOf("diagnose", 2)
const { router, nodes, directory } = layout
let lab: TestLab

test.before(async () => {
  lab = await startTestLab(layout, { report: () => {} })
  await shell(layout.switch, "modprobe -a 8021q vrf")
  await waitForConvergence(lab)
})
test.after.always(() => lab?.stop())

const diagnose = async (name: string) => (await diagnoseLab(lab, name))[0]

test.serial("a VLAN without node addresses raises no alarm, until the announcing node loses it", async (t) => {
  await addVlan(layout)
  const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": "node-1" } }]
  await lab.kube.apply(pool("vlan", "203.0.113.200/32"))
  await lab.kube.apply(layer2("vlan", { interfaces: ["eth0.100"], nodeSelectors }))
  const address = await addService(lab, "vlan", "vlan")
  await pollUntil("waiting for an answer", 30_000, async () =>
    (await servingNodes(layout, [address])).includes("node-1"),
  )
  const healthy = await diagnose("vlan")
  t.is(healthy?.state, "works", healthy?.line)

  await shell(layout.switch, "ip link set lan type bridge vlan_filtering 1; bridge vlan add vid 100 dev node-2")
  const lost = await diagnose("vlan")
  t.like(lost, { cause: "segment-split", certainty: "probable" }, lost?.line)
  await shell(layout.switch, "ip link set lan type bridge vlan_filtering 0")
})

test.serial(
  "a session in a VRF raises no alarm, and a wrong password there is not taken for a missing route",
  async (t) => {
    const vlan = "ip link add link eth0 name eth0.200 up type vlan id 200"
    await shell(router, `${vlan}; ip address add 10.200.0.1/24 dev eth0.200`)
    for (const [i, node] of nodes.entries())
      await shell(
        node,
        `${vlan}; ip link add red up type vrf table 200; ip link set eth0.200 master red; ip address add 10.200.0.1${i}/24 dev eth0.200
      ip route add default via 10.200.0.1 table 200
      ip route add local 198.51.100.1 dev red table 200; sysctl -qw net.ipv4.tcp_l3mdev_accept=1`,
      )

    const neighbors = nodes.map(
      (_, i) =>
        `protocol bgp red${i} { local as ${routerAsn}; neighbor 10.200.0.1${i} as ${nodeAsn}; passive on; password "right"; ipv4 { import all; export none; }; }\n`,
    )
    fs.appendFileSync(`${directory}/bird.conf`, neighbors.join(""))
    await shell(router, `birdc -s ${directory}/bird.ctl configure`)

    const withPassword = (password: string) =>
      peer("red", { peerASN: routerAsn, peerAddress: "10.200.0.1", vrf: "red", password })
    const untilNextHops = (count: number) =>
      pollUntil(
        `waiting for ${count} next hops`,
        60_000,
        async () => (await shell(router, "ip route show 198.51.100.1")).split("via").length === count + 1,
        500,
      )

    for (const object of [pool("red", "198.51.100.1/32"), bgp("red"), withPassword("right")])
      await lab.kube.apply(object)
    await addService(lab, "red", "red")
    await untilNextHops(2)
    await shell(router, "curl -fsS -m 5 http://198.51.100.1/")

    const healthy = await diagnose("red")
    t.log(healthy?.line)
    t.is(healthy?.state, "works")

    await lab.kube.apply(withPassword("wrong"))
    await untilNextHops(0)
    const broken = await diagnose("red")
    t.like(broken, { cause: "bgp-wrong-password", certainty: "probable" }, broken?.line)
  },
)

test.serial("tc programs on a bond and on its VLAN do not take the probes", async (t) => {
  await bondNodes(layout, "miimon 100 mode active-backup")
  for (const [i, host] of [...nodes, layout.client].entries())
    await shell(
      host,
      `ip link add link eth0 name eth0.300 up type vlan id 300; ip address add 10.30.0.1${i}/24 dev eth0.300; ip neigh flush all`,
    )
  await waitForConvergence(lab)
  for (const [name, link, address] of [
    ["bond", "eth0", "192.0.2.230"],
    ["tagged", "eth0.300", "10.30.0.200"],
  ] as const) {
    for (const node of nodes)
      await shell(node, `ip route replace local ${address} dev lo; ${interceptWithTc(link, address)}`)
    for (const object of [pool(name, `${address}/32`), layer2(name, { interfaces: [link] })])
      await lab.kube.apply(object)
    await addService(lab, name, name)
    await shell(layout.client, `curl -fsS -m 2 --retry 10 --retry-all-errors http://${address}/`)
    const found = await diagnose(name)
    // Only the checks that name a node come from probes between nodes.
    const probed = found?.checks.filter(
      ({ step, node, port }) => step === "ingress" && node !== undefined && port === 80,
    )
    t.deepEqual([...new Set(probed?.map(({ result }) => result))], ["passed"], found?.line)
  }
})
