// Runs the speaker's side of a reload against a model of `deploy/chart/files/frr-reloader.sh`. The model has few states, so the tests
// visit all of them, which covers every order of events.
import test from "ava"
import {
  createReload,
  type Reload,
  type ReloadEvent,
  type ReloadTimer,
  stepReload,
} from "../../../../protocols/frr/reload.ts"

interface World {
  speaker: Reload
  timers: Record<ReloadTimer, boolean>
  /** frr.conf and loaded.conf. */
  file: string | undefined
  loaded: string | undefined
  /** What FRR runs. A reloader that is killed leaves it "damaged". */
  frr: string | undefined
  isSignalled: boolean
  /** The text that the reloader is loading. */
  loading: string | undefined
  /** The status that the speaker has not read yet. */
  unread: "success" | "rejection" | undefined
  hasWriteFailed: boolean
}

const texts = ["one", "two", "typo"]
const faults = ["failed write", "failed signal", "lost signal"] as const
type Fault = (typeof faults)[number]

function apply(world: World, event: ReloadEvent, fault?: Fault): void {
  const [speaker, effects] = stepReload(world.speaker, event)
  world.speaker = speaker
  for (const effect of effects)
    if (effect.kind === "write") write(world, effect.text, fault)
    else if (effect.kind === "poll") poll(world)
    else world.timers = { ...world.timers, [effect.timer]: effect.kind === "set-timer" }
}

function write(world: World, text: string, fault: Fault | undefined): void {
  if (fault !== "failed write") world.file = text
  world.isSignalled ||= fault === undefined
  world.hasWriteFailed = fault === "failed write" || fault === "failed signal"
  apply(world, world.hasWriteFailed ? { kind: "write-failed", error: "failed" } : { kind: "written", text })
}

function poll(world: World): void {
  const { unread, loaded } = world
  world.unread = undefined
  if (unread === "success") apply(world, { kind: unread, loaded })
  if (unread === "rejection") apply(world, { kind: unread, loaded, error: "rejected" })
}

function fire(world: World, timer: ReloadTimer, fault?: Fault): void {
  if (!world.timers[timer]) return
  world.timers = { ...world.timers, [timer]: false }
  apply(world, { kind: "timer", timer }, fault)
}

function beginReload(world: World): void {
  if (!world.isSignalled || world.loading !== undefined) return
  world.isSignalled = false
  world.loading = world.file
}

function endReload(world: World): void {
  if (world.loading === undefined) return
  world.unread = world.loading === "typo" ? "rejection" : "success"
  if (world.unread === "success") world.frr = world.loaded = world.loading
  world.loading = undefined
}

function restartReloader(world: World): void {
  if (world.loading !== undefined && world.loading !== "typo" && world.loading !== world.frr) world.frr = "damaged"
  world.isSignalled = false
  world.loading = undefined
}

const moves = new Map<string, (world: World) => void>([
  ["a reload begins", beginReload],
  ["the reload ends", endReload],
  ["the reloader restarts", restartReloader],
  ["poll", (world) => fire(world, "poll")],
])
for (const text of texts) moves.set(`change to ${text}`, (world) => apply(world, { kind: "change", text }))
for (const timer of ["debounce", "retry"] as const) {
  moves.set(timer, (world) => fire(world, timer))
  for (const fault of faults) moves.set(`${timer} with a ${fault}`, (world) => fire(world, timer, fault))
}

/** Returns each reachable world, with the shortest order of events that leads to it. */
function explore(): readonly (readonly [World, string])[] {
  const first: World = {
    speaker: createReload(100),
    timers: { debounce: false, retry: false, poll: true },
    file: undefined,
    loaded: undefined,
    frr: undefined,
    isSignalled: false,
    loading: undefined,
    unread: undefined,
    hasWriteFailed: false,
  }
  const found: (readonly [World, string])[] = [[first, "start"]]
  const seen = new Set<string>()
  for (const [world, order] of found)
    for (const [name, move] of moves) {
      const next = { ...world }
      move(next)
      const key = JSON.stringify(next)
      if (!seen.has(key)) found.push([next, `${order}, ${name}`])
      seen.add(key)
    }
  return found
}

const worlds = explore()
const findViolation = (holds: (world: World) => boolean) => worlds.find(([world]) => !holds({ ...world }))?.[1]

/** Lets timers and reloads run without a fault. */
function settle(world: World): void {
  for (let round = 0; round < 3; round++) {
    fire(world, "debounce")
    fire(world, "retry")
    for (const move of [endReload, beginReload, endReload]) move(world)
    fire(world, "poll")
  }
}

test("once the faults have ended, FRR runs a valid configuration, and the speaker knows it and rests", (t) => {
  const holds = (world: World) => {
    const { wanted } = world.speaker
    if (wanted === undefined || wanted === "typo") return true
    settle(world)
    const { loaded, problem, isPending } = world.speaker
    return world.frr === wanted && loaded === wanted && problem === undefined && !isPending && !world.timers.retry
  }
  t.is(findViolation(holds), undefined)
})

test("a rejected configuration stays a problem, and is tried again without fast polls meanwhile", (t) => {
  const holds = (world: World) => {
    if (world.speaker.wanted !== "typo") return true
    settle(world)
    return world.speaker.problem === "rejected" && world.timers.retry && !world.speaker.isPending
  }
  t.is(findViolation(holds), undefined)
})

test("after each poll, the speaker reports exactly the file that FRR has loaded last", (t) => {
  const holds = (world: World) => {
    fire(world, "poll")
    return world.speaker.loaded === world.loaded
  }
  t.is(findViolation(holds), undefined)
})

test("no outcome hides a failed write, or cancels its retry", (t) => {
  const holds = ({ hasWriteFailed, speaker, timers }: World) =>
    !hasWriteFailed || (speaker.problem === "failed" && timers.retry)
  t.is(findViolation(holds), undefined)
})

test("a burst of changes costs one reload, and a change that is taken back costs none", (t) => {
  let state: Reload = { ...createReload(100), wanted: "one", written: "one", loaded: "one" }
  const run = (...changes: readonly string[]) =>
    [...changes.map((text) => ({ kind: "change", text }) as const), { kind: "timer", timer: "debounce" } as const]
      .flatMap((event) => {
        const [next, effects] = stepReload(state, event)
        state = next
        return effects
      })
      .filter(({ kind }) => kind !== "poll")
  const debounce = { kind: "set-timer", timer: "debounce", afterMs: 100 }
  t.deepEqual(run("one"), [])
  t.deepEqual(run("two", "one"), [debounce])
  t.deepEqual(run("typo", "two"), [debounce, { kind: "write", text: "two" }])
})

test("a success of MetalLB's reloader, which names no file, counts for the last write", (t) => {
  const [written] = stepReload(createReload(100), { kind: "written", text: "one" })
  t.like(stepReload(written, { kind: "success", loaded: undefined })[0], { loaded: "one", isPending: false })
})
