// Faults after which the speakers elect different nodes. Besides the invariants, each case says who answers while the fault lasts.
import test from "ava"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { rankCandidates } from "../../../decisions/announcement/election.ts"
import { ip } from "../../support/announcer/objects.ts"
import { hostNames } from "../../support/liveness/cluster.ts"
import { runScenario } from "../../support/simulated/run.ts"
import type { Scenario, TimedFault } from "../../support/simulated/scenario.ts"
import { formatFailure } from "./report.ts"

interface Case {
  readonly about: string
  readonly pods?: readonly string[]
  readonly faults: readonly TimedFault[]
  /** The only node that answers at these times. */
  readonly answers: readonly (readonly [atMs: number, host: string])[]
  /** The moves until all is well again. */
  readonly moves: number
  /** The node that an Event calls stale. */
  readonly stale?: string
}

const cutGossip = (host: string) =>
  ({ kind: "split", planes: ["tcp-udp"], groups: [[host], hostNames(3).filter((name) => name !== host)] }) as const

const listCases = ([leader = "", standby = "", last = ""]: readonly string[]): readonly Case[] => [
  {
    about: "clients go to the ready Pod when the leader loses the API server and its Pod",
    pods: [leader, standby],
    faults: [
      { kind: "api-cut", host: leader, atMs: 16_000, forMs: 60_000 },
      { kind: "pods-gone", host: leader, atMs: 18_000, forMs: 60_000 },
    ],
    answers: [
      [20_000, standby],
      [75_000, standby],
    ],
    moves: 2,
    stale: leader,
  },
  {
    about: "the same if the leader only lags behind the API server",
    pods: [leader, standby],
    faults: [
      { kind: "api-lag", host: leader, byMs: 15_000, atMs: 16_000, forMs: 25_000 },
      { kind: "pods-gone", host: leader, atMs: 18_000, forMs: 25_000 },
    ],
    answers: [[20_000, standby]],
    moves: 2,
    stale: leader,
  },
  {
    about: "clients stay where they are when a hold-down ends without gossip",
    faults: [
      { kind: "suspend", host: leader, atMs: 16_000, forMs: 3000 },
      { ...cutGossip(leader), atMs: 24_000, forMs: 45_000 },
    ],
    answers: [
      [25_000, standby],
      [68_000, standby],
    ],
    moves: 2,
  },
  {
    about: "a node that is drained without gossip answers until its successor does",
    faults: [
      { ...cutGossip(leader), atMs: 16_000, forMs: 30_000 },
      { kind: "drain-command", host: leader, atMs: 16_500, forMs: 40_000 },
    ],
    answers: [
      [20_000, leader],
      [45_000, standby],
    ],
    moves: 2,
  },
  {
    about: "a stand-in does not pull the clients away from a leader whose hold-down has just ended",
    faults: [
      { kind: "suspend", host: leader, atMs: 16_000, forMs: 3000 },
      { kind: "upgrade", host: standby, atMs: 35_000, forMs: 20_000 },
    ],
    answers: [[50_000, leader]],
    moves: 2,
  },
  {
    about: "a leader that was frozen between two announcements does not pull the clients back with the second",
    faults: [
      { kind: "unavailable", host: leader, atMs: 16_000, forMs: 1000 },
      { kind: "suspend", host: leader, atMs: 18_000, forMs: 3700 },
    ],
    answers: [[23_000, standby]],
    moves: 4,
  },
  {
    about: "an excluded node answers while its successor lacks the API server",
    faults: [
      { kind: "api-cut", host: standby, atMs: 16_000, forMs: 60_000 },
      { kind: "excluded", host: leader, atMs: 17_000, forMs: 65_000 },
    ],
    answers: [
      [75_000, leader],
      [77_000, standby],
    ],
    moves: 2,
    stale: standby,
  },
  {
    about: "so does a drained node while that successor hangs too",
    faults: [
      { kind: "api-cut", host: standby, atMs: 16_000, forMs: 60_000 },
      { kind: "out-of-service", host: last, atMs: 16_500, forMs: 65_000 },
      { kind: "drain-taint", host: leader, atMs: 17_000, forMs: 65_000 },
      { kind: "hang", host: standby, atMs: 20_000, forMs: 20_000 },
    ],
    answers: [
      [39_000, leader],
      [75_000, leader],
      [77_000, standby],
    ],
    moves: 2,
    stale: standby,
  },
]

for (const address of [ip("192.0.2.10"), ip("2001:db8::10")]) {
  const order = rankCandidates(hostNames(3), address, () => 0).map(({ node }) => node)
  for (const { about, pods, faults, answers, moves, stale } of listCases(order))
    test.serial(`${address}: ${about}`, async (t) => {
      const scenario = omitUndefined<Scenario>({
        seed: 1,
        hosts: 3,
        addresses: [address],
        loss: 0,
        plainHosts: [],
        pods,
        faults,
      })
      const outcome = await runScenario(scenario)
      if (outcome.violation !== undefined) return t.fail(formatFailure(outcome))
      const { observed, events } = outcome
      for (const [atMs, host] of answers)
        t.deepEqual(observed.answers.findLast((change) => change.atMs <= atMs)?.hosts, [host], `at ${atMs} ms`)
      t.like(observed, { moves })
      const named = events.flatMap(({ reason, message }) => (reason === "staleView" ? message.split('"', 2)[1] : []))
      t.deepEqual(named, stale === undefined ? [] : [stale])
    })
}
