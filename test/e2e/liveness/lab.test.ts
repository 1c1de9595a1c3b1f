// Injects faults into a lab of real processes on a real segment, while a client watches which node has an address.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import test from "ava"
import { debugStatus } from "../../support/lab/speaker-status.ts"
import { monotonicMs, type Prober, probe } from "../../support/lab/arp-watch.ts"
import { holdConnections } from "../../support/lab/held-connections.ts"
import {
  addDualStackService,
  applyConfiguration,
  type DualStackAddresses,
  powerOff,
  powerOn,
} from "../../../lab/actions.ts"
import { getTestLabNode, type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout, listLabHosts } from "../../../lab/layout.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest } from "../../support/lab/support.ts"

/** Use the full path, because an npm package shadows `nft` on the PATH. */
const filterProgram = "/usr/sbin/nft"
const live = labTest(filterProgram)
const minutes = 60_000

let lab: TestLab
let prober: Prober
let leader: string
let web: DualStackAddresses

async function waitForSteadyState(): Promise<void> {
  await pollUntil("waiting for all speakers to join the ring", 60_000, async () => {
    for (const { name } of lab.layout.nodes) {
      const status = await debugStatus(lab, name)
      if (status?.liveness !== "on" || status.speakers !== lab.layout.nodes.length) return undefined
    }
    return leader === undefined || prober.now() === leader ? true : undefined
  })
  await setTimeout(1500)
}

async function ensureLab(): Promise<void> {
  if (lab !== undefined) return waitForSteadyState()
  lab = await startTestLab(createLabLayout(`liveness-${process.pid}`, 3), { report: () => undefined })
  await applyConfiguration(lab)
  web = await addDualStackService(lab, "web")
  await setNeighborTimers(lab.layout.client, "linux")
  prober = probe(lab, web.ipv4)
  await waitForSteadyState()
  leader = await pollUntil("waiting for an answer", 30_000, async () => prober.now())
}

test.after.always(async () => {
  prober?.stop()
  await lab?.stop()
})

interface Line {
  readonly event?: string
  readonly cause?: string
  readonly node?: string
  readonly mac?: string
}

const logged = (event: string): Line[] =>
  lab.layout.nodes.flatMap(({ name }) =>
    fs
      .readFileSync(`${lab.layout.directory}/${name}.log`, "utf8")
      .split("\n")
      .filter((line) => line.includes(`"event":"${event}"`))
      .map((line) => JSON.parse(line) as Line),
  )

/** Drops the frames that match `rule` in the switch for `ms`, while `during` runs. */
async function dropping(rule: string, ms: number, during: (ms: number) => Promise<void> = setTimeout): Promise<void> {
  const nft = async (input: string) => {
    const args = ["netns", "exec", lab.layout.switch.namespace, filterProgram, "-f", "-"]
    const { code, error } = await runProgram("ip", args, { input })
    if (code !== 0) throw new Error(error)
  }
  // The set's timeout ends the fault on time, however busy this machine is.
  const elements = listLabHosts(lab.layout).map(({ name }) => `"${name}" timeout ${ms}ms`)
  const ports = `set ports { type ifname; flags timeout; elements = { ${elements.join()} }; }`
  const chain = `chain forward { type filter hook forward priority 0; iifname != @ports accept; ${rule}; }`
  await nft(`table bridge test { ${ports}; ${chain}; }`)
  await during(ms)
  await nft("delete table bridge test")
}

live("no IPv4 or IPv6 connection breaks in a pause, a flap, a filter, a blip, a hang or an upgrade", async (t) => {
  t.timeout(5 * minutes)
  await ensureLab()
  const held = await holdConnections(lab, [web.ipv4, web.ipv6])
  t.teardown(held.stop)

  const signal = (name: NodeJS.Signals) => process.kill(lab.processes.pid(leader) ?? Number.NaN, name)
  const stopSpeaker = async (ms: number) => {
    signal("SIGSTOP")
    await setTimeout(ms)
    signal("SIGCONT")
  }

  const far = `{ ${lab.layout.nodes.flatMap(({ name }) => (name === leader ? [] : `"${name}"`)).join()} }`
  const near = `{ "client", "${leader}" }`
  const disturbances: Readonly<Record<string, () => Promise<unknown>>> = {
    "the node pauses": () => dropping(`iifname "${leader}" drop; oifname "${leader}" drop`, 600, stopSpeaker),
    "its link flaps"() {
      const flap = `ip link set ${leader} down; sleep 0.6; ip link set ${leader} up`
      // The link must be back within the detection time, so the shell must not wait for a CPU.
      return runProgram("nice", ["-n", "-20", "ip", "netns", "exec", lab.layout.switch.namespace, "sh", "-c", flap])
    },
    "heartbeats to it are filtered": () => dropping(`oifname "${leader}" ether type 0x88b5 drop`, 2500),
    "a trunk blips": () => dropping(`iifname ${far} oifname ${near} drop; iifname ${near} oifname ${far} drop`, 600),
    "its speaker hangs": () => stopSpeaker(2500),
    async "its speaker's Pod is replaced"() {
      // A host that keeps asking would end the stand-in if the new speaker is slow.
      prober.stop()
      prober = probe(lab, web.ipv4, "passive")
      const restarts = lab.processes.restarts(leader)
      signal("SIGTERM")
      await pollUntil("waiting for the new speaker", minutes, async () => lab.processes.restarts(leader) > restarts)
      await waitForSteadyState()
      prober.stop()
      prober = probe(lab, web.ipv4)
    },
  }

  for (const [what, disturb] of Object.entries(disturbances)) {
    await disturb()
    t.deepEqual(await held.check(), [leader, leader], what)
  }
  t.deepEqual(logged("takeOver"), [])
  t.true(logged("standIn").some(({ node }) => node === leader))
})

live(
  "in a gossip partition on an intact segment, the leader stays and an Event names both nodes and MACs",
  async (t) => {
    t.timeout(5 * minutes)
    await ensureLab()
    const taken = logged("takeOver").length
    const host = getTestLabNode(lab.layout, leader)
    await lab.network.cutGossip(host, true)
    t.teardown(() => lab.network.cutGossip(host, false))
    const events = async () => {
      const all = (await lab.kube.list("/api/v1/events")) as unknown as {
        reason?: string
        message?: string
      }[]
      return all.find(({ reason }) => reason === "splitBrain")
    }
    const event = await pollUntil("waiting for the split to be reported", minutes, events)
    const macOf = (node: string) => [...lab.macs].find(([, name]) => name === node)?.[0] ?? "?"
    t.true(event.message?.includes(`"${leader}"`), event.message)
    t.true(event.message?.includes(macOf(leader)), event.message)
    t.true(logged("splitBrain").some(({ node, mac }) => node === leader && mac === macOf(leader)))
    t.is(prober.now(), leader)
    t.is(logged("takeOver").length, taken)
  },
)

live(
  "a node without power is replaced after the detection time, and does not get its address back at once",
  async (t) => {
    t.timeout(5 * minutes)
    await ensureLab()
    const fromMs = monotonicMs()
    await powerOff(lab, leader)
    const moved = await prober.moved(leader, fromMs, 30_000)
    t.true((moved?.atMs ?? 0) - fromMs >= 1500)
    t.deepEqual(
      logged("takeOver").map(({ cause }) => cause),
      ["node-gone", "node-gone"],
    )
    await powerOn(lab, leader)
    await pollUntil("waiting for the hold-down", minutes, async () => logged("lastResort").length > 0)
    await setTimeout(1000)
    t.is(prober.now(), moved?.node)
  },
)
