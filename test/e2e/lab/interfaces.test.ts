import { fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import * as actions from "../../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { type Host, createLabLayout } from "../../../lab/layout.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runIpBatch, runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, withoutStandIn } from "../../support/lab/support.ts"
import { isNightly } from "../../support/requires.ts"
import { defineMetallbSpeaker } from "../../support/lab/metallb.ts"

// A lab with a second segment, and advertisements that name interfaces. With TROUPE_TEST_METALLB, the path of MetalLB's own
// speaker, half of the nodes run that one.

const test = labTest("arping")
const metallb = process.env["TROUPE_TEST_METALLB"]

const segments = ["eth0", "eth1"] as const
type Segment = (typeof segments)[number]
/** The segments on which each node announces, according to its advertisement. */
const announcesOn: Readonly<Record<string, readonly Segment[]>> = {
  "node-1": ["eth0", "eth1"],
  "node-2": ["eth0"],
  "node-3": ["eth0", "eth1"],
  "node-4": ["eth1"],
}

const titleSuffix = metallb === undefined ? "" : ", beside MetalLB's speakers"
test(`after a take-over, the address is answered only on the interfaces of its advertisement${titleSuffix}`, async (t) => {
  t.timeout(420_000)
  const lab = await startTestLab(
    createLabLayout(`interfaces${process.pid}`, 4),
    { report: () => undefined },
    // Beside MetalLB's speakers, there is no stand-in even with the defaults.
    metallb === undefined ? withoutStandIn : undefined,
  )
  try {
    await addSecondSegment(lab)
    const ours = lab.layout.nodes.slice(0, metallb === undefined ? 4 : 2)
    const start = (host: Host) => {
      if (ours.includes(host) || metallb === undefined) lab.startSpeaker(host.name)
      else lab.processes.start(defineMetallbSpeaker(lab, host, metallb))
    }
    for (const host of lab.layout.nodes) {
      if (ours.includes(host)) continue
      await lab.processes.kill(host.name)
      start(host)
    }
    await configure(lab)
    const ips = await Promise.all(["a", "b", "c", "d", "e", "f"].map((name) => actions.addService(lab, name)))
    const macs = await macsOn(lab)

    /** Waits until each address is answered according to its leader's advertisement, three times in a row. */
    const settled = (when: string, isDue: (leaders: string) => boolean) => {
      let seen = ""
      let times = 0
      return pollUntil(`waiting for the right answers ${when}`, 60_000, async () => {
        const answers = await Promise.all(ips.map((ip) => answersFor(lab, ip, macs)))
        const leaders = answers.map(leaderBy)
        const now = leaders.join()
        times = now === seen ? times + 1 : 1
        seen = now
        return times >= 3 && !leaders.includes(undefined) && isDue(now) && now
      }).catch(async (error) => {
        for (const ip of ips) t.log(ip, await answersFor(lab, ip, macs))
        throw error
      })
    }

    await pollUntil("waiting for all speakers to be in one ring", 60_000, async () => {
      const rings = await Promise.all(ours.map(({ name }) => ringOf(lab, name)))
      return rings.every((ring) => ring.length === lab.layout.nodes.length)
    })
    const before = await settled("at first", () => true)
    const asBefore = (leaders: string) => leaders === before
    t.log("leaders", before)
    for (const { name } of metallb === undefined ? [] : ours)
      t.is((await fetchSpeakerStatus(getDebugSocketPath(lab.layout, name)))?.liveness?.state, "off")
    t.true(new Set(before.split(",")).size > 1, "several nodes lead")

    // Each node takes 20 s. These two announce on one segment each.
    const restarted = lab.layout.nodes.filter(({ name }) => isNightly || announcesOn[name]?.length === 1)
    for (const { name } of restarted) {
      const pid = lab.processes.pid(name)
      const restarts = lab.processes.restarts(name)
      if (pid !== undefined) process.kill(pid, "SIGTERM")
      await pollUntil(`waiting for ${name} to start again`, 30_000, async () => lab.processes.restarts(name) > restarts)
      await settled(`after ${name} has restarted`, asBefore)
    }

    for (const host of restarted) {
      const { name } = host
      await lab.processes.kill(name)
      t.log(`without ${name}`, await settled(`without ${name}`, (leaders) => !leaders.includes(name)))
      start(host)
      await settled(`when ${name} is back`, asBefore)
    }
  } finally {
    await lab.stop()
  }
})

/** Returns the speakers that take part in the node's elections. */
async function ringOf({ layout }: TestLab, node: string): Promise<readonly string[]> {
  const status = await fetchSpeakerStatus(getDebugSocketPath(layout, node)).catch(() => undefined)
  return !status || typeof status.gossip === "string" ? [] : status.gossip.speakers
}

/** The nodes that reply, and their segments. */
type Answers = readonly { readonly node: string; readonly segment: Segment }[]

/** Returns undefined if no node or several nodes reply, or if one replies on interfaces that its advertisement does not name. */
function leaderBy(answers: Answers): string | undefined {
  const [leader] = new Set(answers.map(({ node }) => node))
  const due = announcesOn[leader ?? ""]?.map((segment) => `${leader} ${segment}`).join()
  return answers.map(({ node, segment }) => `${node} ${segment}`).join() === due ? leader : undefined
}

async function answersFor({ layout }: TestLab, ip: string, macs: ReadonlyMap<string, string>): Promise<Answers> {
  const probes = segments.map(async (segment) => {
    const arping = ["arping", "-i", segment, "-c", "1", "-W", "0.3", ip]
    const { out } = await runProgram("ip", ["netns", "exec", layout.client.namespace, ...arping])
    const nodes = [...out.matchAll(/from ([0-9a-f:]{17})/g)].map(([, mac = ""]) => macs.get(mac) ?? mac)
    return [...new Set(nodes)].sort().map((node) => ({ node, segment }))
  })
  return (await Promise.all(probes)).flat()
}

/** Adds `eth1` to the client and to each node. */
async function addSecondSegment({ layout }: TestLab): Promise<void> {
  const { namespace } = layout.switch
  await runIpBatch(namespace, ["link add lan2 type bridge stp_state 0", "link set lan2 up"])
  for (const [i, host] of [layout.client, ...layout.nodes].entries()) {
    await runIpBatch(namespace, [
      `link add ${host.name}-2 type veth peer name eth1 netns ${host.namespace}`,
      `link set ${host.name}-2 master lan2 up`,
    ])
    await runIpBatch(host.namespace, [`addr add 203.0.113.${65 + i}/26 dev eth1`, "link set eth1 up"])
  }
}

/** MAC address → node, on both segments. */
async function macsOn({ layout }: TestLab): Promise<ReadonlyMap<string, string>> {
  const macs = new Map<string, string>()
  for (const { name, namespace } of layout.nodes) {
    const { out } = await runProgram("ip", ["-n", namespace, "-j", "link", "show"])
    for (const { address } of JSON.parse(out) as { readonly address: string }[]) macs.set(address, name)
  }
  return macs
}

async function configure(lab: TestLab): Promise<void> {
  const object = (kind: string, name: string, spec: object) =>
    lab.kube.apply({
      apiVersion: "metallb.io/v1beta1",
      kind,
      metadata: { name, namespace: systemNamespace },
      spec,
    })
  await object("IPAddressPool", "segment", { addresses: ["192.0.2.200-192.0.2.219"] })
  for (const [node, interfaces] of Object.entries(announcesOn)) {
    const nodeSelectors = [{ matchLabels: { "kubernetes.io/hostname": node } }]
    await object("L2Advertisement", node, { nodeSelectors, interfaces })
  }
}
