import { type NetworkConditions, SimulatedFabric, type NetworkControl } from "./network.ts"
import { SimulatedDatagrams } from "./datagrams.ts"
import { SimulationScheduler } from "./schedule.ts"
import { type SimulatedInterface, SimulatedSegments } from "./segment.ts"
import { SimulatedTcp } from "./tcp.ts"
import { SimulatedUdp } from "./udp.ts"
import type { Environment } from "../environment.ts"

export type { TrafficKind } from "./network.ts"
export type { SimulatedInterface } from "./segment.ts"

/** The network configuration of a simulated host. */
interface HostOptions {
  /** The host's IP addresses. Default: `10.0.0.n` for the nth host. */
  readonly addresses?: readonly string[]
  /** The host's network interfaces. Default: one `eth0` with all addresses, on the segment `lan`. */
  readonly interfaces?: readonly SimulatedInterface[]
}

export interface SimulatorOptions {
  readonly network?: Partial<NetworkConditions>
  /** The wall clock at the start of the simulation, in Unix milliseconds. */
  readonly startMs?: number
  /** The number of steps after which the simulation throws. Default: 20 million. */
  readonly maxSteps?: number
}

/** Simulated hosts and their network, in virtual time. */
export interface Simulator {
  readonly seed: number
  /** Boots a host and returns its environment. An existing host of that name is power-cycled. */
  environment(host: string, options?: HostOptions): Environment
  readonly network: NetworkControl
  /** Advances virtual time until the condition holds. On timeout, rejects with an error that includes the random seed. */
  runUntil(condition: () => boolean | Promise<boolean>, within: { readonly withinMs: number }): Promise<void>
  /** Runs the simulation until the promise settles, and returns its value. */
  settle<T>(promise: Promise<T>, within: { readonly withinMs: number }): Promise<T>
  runFor(ms: number): Promise<void>
  nowMs(): number
  /** A log of the recent steps. The same seed produces the same trace. */
  readonly trace: readonly string[]
}

/** Creates a deterministic simulator. Simulators are independent of each other. */
export function simulate(seed: number, options: SimulatorOptions = {}): Simulator {
  const schedule = new SimulationScheduler(seed, options.maxSteps)
  const fabric = new SimulatedFabric(schedule, { delayMs: [0.2, 2], loss: 0, ...options.network })
  const udp = new SimulatedUdp(fabric)
  const tcp = new SimulatedTcp(fabric)
  const segments = new SimulatedSegments(fabric)
  const datagrams = new SimulatedDatagrams(fabric, segments)
  const { startMs = Date.UTC(2026, 0, 1) } = options

  async function runUntil(condition: () => boolean | Promise<boolean>, { withinMs }: { readonly withinMs: number }) {
    const endMs = schedule.nowMs + withinMs
    // Run pending promise callbacks before virtual time advances.
    await new Promise((resolve) => setImmediate(resolve))
    while (!(await condition())) {
      if (await schedule.step(endMs)) continue
      if (await condition()) return
      throw new Error(
        `the simulation with random seed ${seed} did not meet this condition within ${withinMs} ms of simulated time: ${condition.toString()}`,
      )
    }
  }

  return {
    seed,
    runUntil,
    trace: schedule.trace,
    nowMs: () => schedule.nowMs,
    environment(name, { addresses, interfaces } = {}) {
      const host = fabric.boot(name, addresses)
      segments.plug(host, interfaces ?? [{ name: "eth0", segment: "lan", addresses: host.addresses }])
      const { process } = host
      return {
        clock: { monotonicMs: () => schedule.nowMs, wallMs: () => startMs + Math.floor(schedule.nowMs) },
        timers: { after: (delayMs, run) => schedule.after(process, delayMs, "timer", run) },
        immediate: (run) => schedule.defer(process, "run", run),
        random: schedule.random,
        network: { openUdp: udp.open(host), listenTcp: tcp.listen(host), connectTcp: tcp.connect(host) },
        packets: segments.createSocketApi(host),
        datagrams: datagrams.createSocketApi(host),
        shouldInterleave: true,
      }
    },
    network: createNetworkControls(schedule, fabric, segments),
    async settle(promise, within) {
      let isSettled = false
      const finish = () => {
        isSettled = true
      }
      promise.then(finish, finish)
      await runUntil(() => isSettled, within)
      return promise
    },
    runFor: (ms) => schedule.stepAll(schedule.nowMs + ms),
  }
}

function createNetworkControls(
  schedule: SimulationScheduler,
  fabric: SimulatedFabric,
  segments: SimulatedSegments,
): Simulator["network"] {
  return {
    partition: (a, b, plane) => fabric.cut(a, b, plane),
    heal: (a, b) => fabric.restore(a, b),
    setLoss: (from, to, share) => fabric.setLoss(from, to, share),
    shape(conditions) {
      fabric.conditions = { ...fabric.conditions, ...conditions }
    },
    kill(name) {
      const host = fabric.getHost(name)
      host.process.isDead = true
      host.isPoweredOn = false
    },
    killProcess(name) {
      fabric.getHost(name).process.isDead = true
    },
    pause(name, scope = "machine") {
      const host = fabric.getHost(name)
      host.process.isPaused = true
      host.isKernelRunning = scope === "process"
    },
    resume(name) {
      const host = fabric.getHost(name)
      host.isKernelRunning = true
      schedule.resume(host.process)
    },
    setLink: (name, networkInterface, isUp) => segments.setLink(name, networkInterface, isUp),
  }
}
