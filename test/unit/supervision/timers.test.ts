import test from "ava"
import { type Inside, scripted, simulated } from "../../support/supervision/harness.ts"

type Limiter = (act: () => void, changeMs: number) => Inside

/** Makes a change at each of the given times, and returns the times at which the actor acted. */
async function listActions(limiter: Limiter, changesMs: readonly number[]): Promise<readonly number[]> {
  const { sim, system } = simulated()
  const actedMs: number[] = []
  const start: Inside = ({ timers, environment: { clock } }) => {
    const startMs = clock.monotonicMs()
    const act = () => void actedMs.push(Math.round(clock.monotonicMs() - startMs))
    for (const atMs of changesMs) timers.set(`change ${atMs}`, atMs, limiter(act, atMs))
  }
  system.spawn({ id: "a", actor: scripted({ start }), config: undefined })
  await sim.runFor(10_000)
  return actedMs
}

const throttled =
  (act: () => void, intervalMs = 100): Inside =>
  ({ timers }) => {
    if (timers.throttle("act", intervalMs, throttled(act))) act()
  }

const debounced =
  (maxMs: number): Limiter =>
  (act) =>
  ({ timers }) =>
    timers.debounce("act", 100, maxMs, act)

test("a throttle acts on the first change at once, and on later ones once per interval", async (t) => {
  t.deepEqual(await listActions((act) => throttled(act), [0, 10, 90, 150, 500]), [0, 100, 200, 500])
})

test("an urgent change passes a throttle, covers the waiting ones, and starts a new interval", async (t) => {
  const limiter: Limiter = (act, changeMs) => throttled(act, changeMs === 50 ? 0 : 100)
  t.deepEqual(await listActions(limiter, [0, 10, 50]), [0, 50])
  t.deepEqual(await listActions(limiter, [0, 50, 60]), [0, 50, 150])
})

test("a flood of throttled changes starts one timer, which delivers the last message", async (t) => {
  const { sim, system } = simulated()
  let started = 0
  const delivered: number[] = []
  const start: Inside = ({ timers, environment }) => {
    const after = environment.timers.after.bind(environment.timers)
    Object.assign(environment.timers, {
      after(delayMs: number, run: () => void) {
        started++
        return after(delayMs, run)
      },
    })
    for (let i = 1; i <= 1_000; i++) timers.throttle("act", 100, () => void delivered.push(i))
    t.is(started, 1)
  }
  system.spawn({ id: "a", actor: scripted({ start }), config: undefined })
  await sim.runFor(1_000)
  t.deepEqual(delivered, [1_000])
})

test("a debounce acts once after a burst of changes", async (t) => {
  t.deepEqual(await listActions(debounced(1_000), [0, 60, 120, 2_000, 2_060]), [220, 2_160])
})

test("changes that never pause do not postpone a debounce beyond its limit", async (t) => {
  const changesMs = [0, 60, 120, 180, 240, 300, 360, 420]
  t.deepEqual(await listActions(debounced(250), changesMs), [220, 460])
  t.deepEqual(await listActions(debounced(100), changesMs), [100, 220, 340, 460])
})
