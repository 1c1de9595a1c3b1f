// The leader is killed three times while a client sends an ARP request every 10 ms.
import { setTimeout } from "node:timers/promises"
import type { ExecutionContext } from "ava"
import type { SourcedHistoryEntry } from "../../../actors/history/merge.ts"
import { reconstructState } from "../../../actors/history/historical-state.ts"
import { debugStatus } from "../../support/lab/speaker-status.ts"
import { monotonicMs, type Prober, probe } from "../../support/lab/arp-watch.ts"
import { addService, applyConfiguration } from "../../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, troupe, withoutStandIn } from "../../support/lab/support.ts"

const live = labTest()

live("the history records the node and time of three failovers, and survives killing all speakers", async (t) => {
  t.timeout(300_000)
  const lab = await startTestLab(
    createLabLayout(`history-${process.pid}`, 3),
    { report: () => undefined },
    withoutStandIn,
  )
  t.teardown(() => lab.stop())
  await applyConfiguration(lab)
  const ip = await addService(lab, "web")
  const client = probe(lab, ip)
  t.teardown(() => client.stop())
  await waitForSteadyState(lab)
  const leader = await pollUntil("waiting for an answer", 30_000, async () => client.now())
  for (let i = 0; i < 3; i++) {
    await lab.processes.kill(leader)
    await pollUntil("waiting for another node to answer", 30_000, async () =>
      client.now() === leader ? undefined : true,
    )
    lab.startSpeaker(leader)
    await pollUntil("waiting for the leader to answer again", 60_000, async () =>
      client.now() === leader ? true : undefined,
    )
    await waitForSteadyState(lab)
  }
  agrees(t, client, ip, await history(lab, ip))

  // Kill all speakers at once. Otherwise a standby could take over the address, and die before it records the failover.
  await Promise.all(lab.layout.nodes.map(({ name }) => lab.processes.kill(name)))
  for (const { name } of lab.layout.nodes) lab.startSpeaker(name)
  await waitForSteadyState(lab)
  agrees(t, client, ip, await history(lab, ip))
  const { code, out } = await troupe(["history", ip, "--lab", lab.layout.name]).ended
  t.is(code, 0, out)
  t.regex(out, new RegExp(` takes over ${ip} from ${leader}: .*the speaker that announced the address has died`))
})

async function waitForSteadyState(lab: TestLab): Promise<void> {
  await pollUntil("waiting for all speakers to join the ring", 60_000, async () => {
    for (const { name } of lab.layout.nodes) {
      const status = await debugStatus(lab, name)
      if (status?.liveness !== "on" || status.speakers !== lab.layout.nodes.length) return undefined
    }
    return true
  })
  // Fast failure detection needs a member that has been up for a while.
  await setTimeout(1500)
}

async function history(lab: TestLab, ip: string): Promise<readonly SourcedHistoryEntry[]> {
  const { out } = await troupe(["history", ip, "--lab", lab.layout.name, "-o", "json"]).ended
  return JSON.parse(out) as SourcedHistoryEntry[]
}

/** Asserts that the history dates each change that the client saw after the one before it, and before the next. */
function agrees(t: ExecutionContext, client: Prober, ip: string, entries: readonly SourcedHistoryEntry[]): void {
  const wallMs = Date.now() - monotonicMs()
  const answers = (atMs: number) => reconstructState(entries, atMs).addresses.get(ip)?.current?.node
  const moves = entries.filter(({ atMs }) => answers(atMs) !== answers(atMs - 1))
  // When a leader returns, both nodes answer until the hand-over ends. Its first reply counts.
  const stableChanges = client.changes.filter(({ atMs }, i) => (client.changes[i + 1]?.atMs ?? Infinity) - atMs > 200)
  const changes = stableChanges.filter(({ node }, i) => i > 0 && node !== stableChanges[i - 1]?.node)
  const offMs = changes.map((change, i) => {
    const sinceMs = changes[i - 1]?.atMs ?? stableChanges[0]?.atMs ?? 0
    const { atMs, node } = client.changes.find((one) => one.atMs > sinceMs && one.node === change.node) ?? change
    const untilMs = changes[i + 1]?.atMs ?? Infinity
    const recordedMs = moves.filter((move) => answers(move.atMs) === node).map((move) => move.atMs - wallMs)
    return Math.min(...recordedMs.filter((ms) => ms > sinceMs && ms < untilMs).map((ms) => Math.abs(ms - atMs)))
  })
  t.true(offMs.length >= 6, "three times away and back")
  t.true(offMs.every(Number.isFinite), offMs.join(", "))
  t.log(`the history was off by ${offMs.map((ms) => ms.toFixed()).join(", ")} ms`)
}
