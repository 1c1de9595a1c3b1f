// Scenarios in which the seed decides how soon gossip spreads the news. The bounds are those of its slowest way.
import test from "ava"
import { discoveryMs, gossipConvergenceMs, handoverTimeoutMs } from "../../../cluster/liveness/settings.ts"
import { suspicionRange } from "../../../cluster/swim/formulas.ts"
import { swimProfiles } from "../../../cluster/swim/settings.ts"
import { rankCandidates } from "../../../decisions/announcement/election.ts"
import type { Ip } from "../../../protocols/ip.ts"
import { ip } from "../../support/announcer/objects.ts"
import { hostNames } from "../../support/liveness/cluster.ts"
import { seed } from "../../support/seed.ts"
import { Fleet } from "../../support/simulated/fleet.ts"
import { runScenario } from "../../support/simulated/run.ts"
import type { Scenario, TimedFault } from "../../support/simulated/scenario.ts"
import { formatFailure } from "./report.ts"

const web = ip("192.0.2.10")
const base = { seed, hosts: 3, loss: 0, plainHosts: [] }
const rank = (address: Ip) => rankCandidates(hostNames(base.hosts), address, () => 0).map(({ node }) => node)

/** This is `ROUND_MS` of `cluster/swim/sync.ts`. The speakers start at 0, so it is also the time of their next round. */
const joinRoundMs = 60_000
/** Gossip shuffles its two peers for each round of probes, and may skip a turn. So a peer can be the fourth in line. */
const verdictMs = 4 * swimProfiles.lan.probeIntervalMs + suspicionRange(swimProfiles.lan, base.hosts).minMs

/** Returns the node whose announcement comes last after the fault, when all clients hear it. */
async function findLastAnnouncer(scenario: Scenario, fault: TimedFault, endMs: number): Promise<string | undefined> {
  const fleet = new Fleet(scenario)
  const runUntil = async (ms: number) => {
    while (fleet.nowMs() < ms) await fleet.run(10)
  }
  await runUntil(fault.atMs)
  await fleet.inject(fault)
  await runUntil(fault.atMs + fault.forMs)
  fleet.end(fault)

  const announcers: string[] = []
  fleet.onAnnouncement = (host) => void announcers.push(host)
  await runUntil(endMs)
  return announcers.at(-1)
}

test.serial("after a partition, clients return to a leader that runs MetalLB by the next round of joins", async (t) => {
  const [leader = "", ...others] = rank(web)
  const planes = ["tcp-udp", "raw-ethernet"] as const
  const split: TimedFault = { kind: "split", planes, groups: [[leader], others], atMs: 16_000, forMs: 12_000 }
  const scenario: Scenario = { ...base, addresses: [web], isQuick: true, plainHosts: [leader], faults: [split] }
  const outcome = await runScenario(scenario)
  if (outcome.violation !== undefined) return t.fail(formatFailure(outcome))
  const { answers, unansweredMs } = outcome.observed

  // The verdict has to reach the standby, which listens before it announces.
  const waitedMs = Math.max(...unansweredMs)
  t.true(waitedMs <= verdictMs + gossipConvergenceMs + discoveryMs, `Clients waited for ${waitedMs} ms.`)

  // Once both sides have given each other up, two nodes answer until that round, as MetalLB's speakers do.
  const reunitedMs = joinRoundMs + gossipConvergenceMs
  const { hosts, atMs = Infinity } = answers.at(-1) ?? {}
  t.deepEqual(hosts, [leader])
  t.true(atMs <= reunitedMs, `Another node answered until ${atMs} ms.`)
  // Beside MetalLB, the invariants excuse some clients that keep another MAC.
  t.is(await findLastAnnouncer(scenario, split, reunitedMs), leader)
})

for (const address of [web, ip("2001:db8::10")])
  test.serial(`${address}: a node that is drained just after it has taken over waits for its successor`, async (t) => {
    const [leader = "", standby = "", last = ""] = rank(address)
    const drain: TimedFault = { kind: "drain-command", host: standby, atMs: 18_500, forMs: 20_000 }
    const faults: TimedFault[] = [
      { kind: "power-off", host: leader, atMs: 16_000, forMs: 30_000 },
      { kind: "split", planes: ["tcp-udp"], groups: [[standby], [leader, last]], atMs: 18_000, forMs: 4000 },
      drain,
    ]
    const outcome = await runScenario({ ...base, addresses: [address], faults })
    if (outcome.violation !== undefined) return t.fail(formatFailure(outcome))
    const { answers, moves } = outcome.observed

    // If the partition swallows the news, the next exchange of states brings it. That can be after the drain has ended.
    const relievedMs = answers.find(({ hosts }) => hosts.includes(last))?.atMs ?? Infinity
    const before = answers.filter(({ atMs }) => atMs < Math.min(relievedMs, drain.atMs + drain.forMs))
    t.deepEqual(
      before.map(({ hosts }) => hosts),
      [[leader], [], [standby]],
    )
    // The power cut moves the address away and back. So does the drain, if the successor hears of it.
    t.true(moves <= (relievedMs < Infinity ? 4 : 2), `The address moved ${moves} times.`)

    const isOverdue = relievedMs >= drain.atMs + handoverTimeoutMs
    for (const { reason, message } of outcome.events)
      if (reason === "staleView") t.true(isOverdue && message.split('"', 2)[1] === last, message)
  })
