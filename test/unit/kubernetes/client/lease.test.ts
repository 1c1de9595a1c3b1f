import test from "ava"
import * as fc from "fast-check"
import { err } from "../../../../common/result.ts"
import { toResponseFailure, toUnreachableFailure } from "../../../../kubernetes/client/connection/failure.ts"
import { getObjectAt } from "../../../../common/json.ts"
import {
  type Election,
  startLeaderElection,
  type ElectionOptions,
} from "../../../../kubernetes/client/lease/election.ts"
import { systemTime, type Time } from "../../../../kubernetes/client/connection/time.ts"
import { clock } from "../../../support/kubernetes/client/clock.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"
import { LeaseSimulation, type Machine } from "./lease-simulation.ts"
import { isNightly } from "../../../support/requires.ts"

const lease = { namespace: ours, name: "troupe-controller" }

interface Candidate {
  readonly id: string
  readonly machine: Machine
  readonly election: Election
  /** According to the election's callbacks. */
  atWork: boolean
  crashed: boolean
  readonly terms: number[]
  readonly reasons: string[]
}

function candidate(simulation: LeaseSimulation, id: string, drainMs = 0): Candidate {
  const machine = simulation.machine()
  const log = memoryLog()
  const options = { ...lease, identity: id }
  const result = startLeaderElection(
    machine.cluster,
    options,
    {
      started(term) {
        candidate.atWork = true
        candidate.terms.push(term)
      },
      stopped(reason) {
        candidate.reasons.push(reason)
        const over = () => {
          candidate.atWork = false
        }
        if (drainMs === 0 || reason !== "stopped") return over()
        return new Promise<void>((resolve) => machine.after(drainMs, resolve)).then(over)
      },
    },
    log,
    machine,
  )
  if (!result.ok) throw new Error(result.error)

  const candidate: Candidate = {
    id,
    machine,
    election: result.value,
    atWork: false,
    crashed: false,
    terms: [],
    reasons: [],
  }
  return candidate
}

const working = (all: readonly Candidate[]) =>
  all.filter(({ machine, atWork, crashed }) => !crashed && !machine.paused && atWork)

test("despite failures, no write is allowed that was decided after a takeover, and one leader remains", async (t) => {
  const numRuns = isNightly ? 300 : 60
  let starts = 0
  let losses = 0
  await fc.assert(
    fc.property(fc.integer(), fc.integer({ min: 2, max: 5 }), async (seed, count) => {
      const simulation = new LeaseSimulation(seed)
      const all = Array.from({ length: count }, (_, i) => candidate(simulation, `c${i}`))
      const usurpers: string[] = []
      const check = () => {
        const holder = getObjectAt(simulation.lease, "spec")["holderIdentity"]
        for (const { id, election } of working(all))
          if (id !== holder) void election.confirm().then((isAllowed) => isAllowed && usurpers.push(id))
      }

      const any = () => all[Math.floor(simulation.random() * count)]
      let hasFaults = true
      const injectFault = () => {
        if (!hasFaults) return
        const candidate = any()
        const what = simulation.random()
        if (candidate === undefined) return
        if (what < 0.3) candidate.machine.pauseFor(40_000 * simulation.random() ** 2)
        else if (what < 0.6) candidate.machine.cutOffUntilMs = simulation.nowMs + 30_000 * simulation.random()
        else if (what < 0.8) candidate.machine.jump()
        // Switch between few faults and many.
        else simulation.faultRate = simulation.random() < 0.5 ? 0.05 : 1.5 * simulation.random()
        simulation.at(8_000 * simulation.random(), injectFault)
      }

      injectFault()
      await simulation.runUntil(200_000, check)
      hasFaults = false
      simulation.faultRate = 0

      for (const { terms, reasons } of all) {
        t.deepEqual(
          terms,
          [...new Set(terms)].sort((a, b) => a - b),
          "terms grow",
        )
        starts += terms.length
        losses += reasons.length
      }

      await simulation.runUntil(300_000, check)
      t.deepEqual(usurpers, [], `seed ${seed}`)
      t.is(working(all).length, 1, `no leader at the end, seed ${seed}`)
    }),
    { numRuns },
  )

  // Otherwise the test would have exercised nothing.
  t.true(starts > (5 / 3) * numRuns, `${starts} starts`)
  t.true(losses > (2 / 3) * numRuns, `${losses} losses`)
})

test("a crashed leader is replaced after the lease expires, and one that stops gracefully at once", async (t) => {
  const simulation = new LeaseSimulation(7)
  simulation.faultRate = 0
  const all = ["a", "b", "c"].map((id) => candidate(simulation, id))
  const check = () => t.true(working(all).length <= 1)
  const hasLeader = () => working(all).length === 1
  await simulation.runUntil(60_000, check, hasLeader)
  const [first] = working(all)
  t.truthy(first)
  if (first === undefined) return
  first.machine.crash()
  first.crashed = true
  const crashedMs = simulation.nowMs
  await simulation.runUntil(120_000, check, hasLeader)
  const [second] = working(all)
  t.true(
    simulation.nowMs - crashedMs > 12_000 && simulation.nowMs - crashedMs < 22_000,
    `${simulation.nowMs - crashedMs} ms`,
  )
  t.true((second?.terms[0] ?? 0) > (first.terms[0] ?? 0))

  const stoppedMs = simulation.nowMs
  let stopped = false
  void second?.election.stop().then(() => (stopped = true))
  t.false(second?.election.isLeader())
  await simulation.runUntil(120_000, check, () => working(all).some((candidate) => candidate !== second))
  t.true(stopped)
  t.true(simulation.nowMs - stoppedMs < 5_500, `${simulation.nowMs - stoppedMs} ms`)
  t.deepEqual(second?.reasons, ["stopped"])
})

test("the lease is held until the leader's work has stopped", async (t) => {
  const simulation = new LeaseSimulation(3)
  simulation.faultRate = 0
  const a = candidate(simulation, "a", 60_000)
  await simulation.runUntil(
    10_000,
    () => {},
    () => a.atWork,
  )
  const b = candidate(simulation, "b")
  const check = () => t.true(working([a, b]).length <= 1)
  await simulation.runUntil(20_000, check)
  void a.election.stop()
  t.false(a.election.isLeader())
  await simulation.runUntil(75_000, check)
  t.true(a.atWork)
  await simulation.runUntil(95_000, check, () => b.atWork)
  t.true(b.atWork)
  t.false(a.atWork)
})

test("a leader that resumes after a long pause sends no write", async (t) => {
  const simulation = new LeaseSimulation(11)
  simulation.faultRate = 0
  const a = candidate(simulation, "a")
  await simulation.runUntil(
    10_000,
    () => {},
    () => a.atWork,
  )
  const b = candidate(simulation, "b")
  await simulation.runUntil(15_000, () => {})
  a.machine.pauseFor(60_000)
  await simulation.runUntil(
    40_000,
    () => {},
    () => b.atWork,
  )
  t.true(b.atWork)
  const mayWrite = a.election.confirm()
  await simulation.runUntil(80_000, () => {})
  t.false(await mayWrite)
  t.false(a.atWork)
  t.regex(a.reasons[0] ?? "", /is held by b$/)
})

test("an overwritten or deleted Lease ends leadership with a reason", async (t) => {
  const simulation = new LeaseSimulation(5)
  simulation.faultRate = 0
  const a = candidate(simulation, "a")
  await simulation.runUntil(
    10_000,
    () => {},
    () => a.atWork,
  )

  const spec = { ...getObjectAt(simulation.lease, "spec"), holderIdentity: "intruder" }
  simulation.serve({ verb: "update", path: "", resource: "", body: { ...simulation.lease, spec } })
  await simulation.runUntil(
    20_000,
    () => {},
    () => !a.atWork,
  )
  t.regex(a.reasons[0] ?? "", /is held by intruder$/)
  t.is(a.election.getHolder(), "intruder")

  // The intruder does not renew, so its lease expires.
  await simulation.runUntil(
    60_000,
    () => {},
    () => a.atWork,
  )
  t.deepEqual(a.terms, [0, 1])

  simulation.lease = undefined
  await simulation.runUntil(90_000, () => {})
  t.true(a.atWork)
  t.deepEqual(a.terms, [0, 1])
  t.is(getObjectAt(simulation.lease, "spec")["holderIdentity"], "a")
})

test("a stopped election leaves no timer that keeps the process alive", async (t) => {
  const simulation = new LeaseSimulation(5)
  const pending = new Set<object>()
  const time: Time = {
    ...systemTime,
    after(delayMs, run) {
      const timer = {}
      pending.add(timer)
      const cancel = systemTime.after(delayMs, () => {
        pending.delete(timer)
        run()
      })
      return () => {
        pending.delete(timer)
        cancel()
      }
    },
  }

  const options = { namespace: "ours", name: "controller", identity: "a" }
  const started = await new Promise<Election>((resolve) => {
    const started = () => void setImmediate(() => election.ok && resolve(election.value))
    const election = startLeaderElection(
      { request: async (request) => simulation.serve(request) },
      options,
      { started, stopped: async () => undefined },
      memoryLog(),
      time,
    )
  })

  await started.stop()
  t.is(pending.size, 0)
})

test("invalid options are rejected with a message", (t) => {
  const simulation = new LeaseSimulation(1)
  const errorOf = (more: Partial<ElectionOptions>) => {
    const options = { ...lease, identity: "a", ...more }
    const result = startLeaderElection(
      simulation.machine().cluster,
      options,
      { started() {}, stopped() {} },
      memoryLog(),
      simulation.machine(),
    )
    return result.ok ? undefined : result.error
  }
  t.is(errorOf({ identity: "" }), "the leader election identity must not be empty")
  t.is(errorOf({ name: "" }), "the leader election Lease needs a namespace and a name")
  t.is(errorOf({ leaseDurationMs: 10_000 }), "the leader election leaseDuration must exceed renewDeadline")
  t.is(errorOf({ renewDeadlineMs: 2_000 }), "the leader election renewDeadline must exceed retryPeriod × 1.2")
  t.is(errorOf({ retryPeriodMs: 0 }), "the leader election retryPeriod must be greater than zero")
})

// It runs in real time, so the simulations of this file must not block its timers.
test.serial("of two clients of the embedded API server, one leads and hands over", async (t) => {
  const { server, log, client } = await embeddedCluster(t)
  const at = new Map<string, number>()
  const candidate = async (identity: string) => {
    const { cluster } = await client()
    const on = { started: (term: number) => void at.set(identity, term), stopped: () => void at.delete(identity) }
    const election = startLeaderElection(cluster, { ...lease, identity, retryPeriodMs: 200 }, on, log)
    if (!election.ok) throw new Error(election.error)
    t.teardown(() => election.value.stop())
    return election.value
  }
  const a = await candidate("a")
  await until(() => at.has("a"), "the first leads")
  const b = await candidate("b")
  await until(() => b.getHolder() === "a", "the second knows")
  t.true(a.isLeader())
  await a.stop()
  await until(() => at.has("b"), "the second leads")
  t.deepEqual([...at], [["b", 1]])
  const stored = server.objects.get("coordination.k8s.io/v1", "Lease", lease.name, ours)
  t.like(getObjectAt(stored, "spec"), { holderIdentity: "b", leaseDurationSeconds: 15, leaseTransitions: 1 })
  t.regex(String(getObjectAt(stored, "spec")["renewTime"]), /^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{6}Z$/)
})

function lead(cluster: Machine["cluster"], machine: Machine): Election {
  const election = startLeaderElection(
    cluster,
    { ...lease, identity: "a" },
    { started() {}, stopped() {} },
    memoryLog(),
    machine,
  )
  if (!election.ok) throw new Error(election.error)
  return election.value
}

for (const [action, answeredWrites] of [
  ["acquisition", 1],
  ["renewal", 2],
] as const) {
  test(`after a slow ${action}, the renew deadline counts from the request and not from the response`, async (t) => {
    const simulation = new LeaseSimulation(1)
    const machine = simulation.machine()
    const writesSentMs: number[] = []
    const slowThenDown: Machine["cluster"] = {
      async request(request) {
        if (writesSentMs.length === answeredWrites) return err(toUnreachableFailure("refused"))
        const response = simulation.serve(request)
        if (request.verb === "get") return response
        writesSentMs.push(machine.monotonicMs())
        await new Promise<void>((resolve) => machine.after(3_000, resolve))
        return response
      },
    }
    const election = lead(slowThenDown, machine)
    let lastWriteMs = 0
    const write = () => {
      void election.confirm().then((isAllowed) => isAllowed && (lastWriteMs = machine.monotonicMs()))
      machine.after(100, write)
    }
    write()
    await simulation.runUntil(30_000, () => undefined)
    t.is(Math.round((lastWriteMs - Number(writesSentMs[answeredWrites - 1])) / 1_000), 10)
  })
}

for (const writeMs of [5_500, 12_000, 25_000])
  test(`if each write takes ${writeMs} ms, the leader keeps its term and may write`, async (t) => {
    const simulation = new LeaseSimulation(1)
    Object.assign(simulation, { faultRate: 0, writeMs })
    const all = [candidate(simulation, "a"), candidate(simulation, "b")]
    await simulation.runUntil(100_000, () => {})
    let mayWrite = false
    void working(all)[0]
      ?.election.confirm()
      .then((isAllowed) => (mayWrite = isAllowed))
    await simulation.runUntil(200_000, () => {})
    t.true(mayWrite)
    t.deepEqual(
      all.flatMap(({ terms }) => terms),
      [0],
    )
  })

for (const isDeleted of [false, true])
  test(`a write that an outage has paused is ${isDeleted ? "dropped if the Lease is gone" : "sent after it"}`, async (t) => {
    const simulation = new LeaseSimulation(1)
    simulation.faultRate = 0
    const { machine, election, terms } = candidate(simulation, "a")
    await simulation.runUntil(5_000, () => {})
    machine.cutOffUntilMs = 65_000
    await simulation.runUntil(20_000, () => {})
    let mayWrite: boolean | undefined
    void election.confirm().then((isAllowed) => (mayWrite = isAllowed))
    await simulation.runUntil(65_000, () => {})
    t.deepEqual([mayWrite, election.isLeader()], [undefined, false])
    if (isDeleted) simulation.lease = undefined
    await simulation.runUntil(68_000, () => {})
    t.deepEqual([mayWrite, terms], isDeleted ? [false, [0, 1]] : [true, [0]])
  })

test("an API server that hangs does not hold up the shutdown", async (t) => {
  const simulation = new LeaseSimulation(1)
  simulation.faultRate = 0
  const { election } = candidate(simulation, "a")
  await simulation.runUntil(5_000, () => {})
  simulation.writeMs = 600_000
  await simulation.runUntil(20_000, () => {})
  let outcome: unknown
  void Promise.all([election.confirm(), election.stop()]).then(([isAllowed]) => (outcome = isAllowed))
  await simulation.runUntil(26_000, () => {})
  t.is(outcome, false)
})

test("a standby takes a deleted Lease only when it would have expired", async (t) => {
  const simulation = new LeaseSimulation(1)
  simulation.faultRate = 0
  const a = candidate(simulation, "a")
  await simulation.runUntil(5_000, () => {})
  const b = candidate(simulation, "b")
  await simulation.runUntil(20_000, () => {})
  a.machine.cutOffUntilMs = Number.POSITIVE_INFINITY
  simulation.lease = undefined
  await simulation.runUntil(45_000, () => t.false(a.election.isLeader() && b.atWork))
  t.true(b.atWork)
})

for (const [title, denials, isForbidden] of [
  ["one denial followed by a request that hangs is no lasting denial", 1, false],
  ["denials for the length of the renew deadline are a lasting denial", Number.POSITIVE_INFINITY, true],
] as const)
  test(title, async (t) => {
    const { time, pass } = clock()
    let requests = 0
    const denial = err(toResponseFailure(403, "", undefined))
    const request = () => (++requests <= denials ? Promise.resolve(denial) : new Promise<never>(() => {}))
    const handlers = { started() {}, stopped() {} }
    const started = startLeaderElection({ request }, { ...lease, identity: "a" }, handlers, memoryLog(), time)
    if (!started.ok) throw new Error(started.error)
    await pass(9_000)
    t.false(started.value.isForbidden())
    await pass(6_000)
    t.is(started.value.isForbidden(), isForbidden)
  })
