import { randomFillSync } from "node:crypto"
import { systemClock } from "../common/clock.ts"
import type { CancelFunction, DatagramSocketApi, PacketSocketApi } from "../common/host-network.ts"
import { connectTcp, listenTcp } from "./real-tcp.ts"
import { openUdp } from "./real-udp.ts"
import type { Environment, SocketApi, Random } from "./environment.ts"
import { err } from "../common/result.ts"

/** Replacements for parts of the actors' default environment, such as its packet sockets or timers. */
export type EnvironmentOverrides = Partial<Omit<Environment, "network">> & {
  readonly network?: Partial<SocketApi>
}

/** Creates an environment that uses the system clock, secure random numbers and Node's sockets. */
export function createRealEnvironment(overrides: EnvironmentOverrides = {}): Environment {
  return {
    clock: systemClock,
    timers: { after: startTimer },
    immediate: scheduleImmediate,
    random: createSecureRandom(),
    packets: noPackets,
    datagrams: noDatagrams,
    ...overrides,
    network: { openUdp, listenTcp, connectTcp, ...overrides.network },
  }
}

/** The maximum delay of Node's timers. A longer one would fire immediately. */
const maxTimerMs = 2 ** 31 - 1

function startTimer(delayMs: number, run: () => void): CancelFunction {
  let handle: NodeJS.Timeout
  const arm = (leftMs: number) => {
    const stepMs = Math.min(leftMs, maxTimerMs)
    handle = setTimeout(() => (leftMs > stepMs ? arm(leftMs - stepMs) : run()), stepMs)
  }
  arm(delayMs)
  return () => clearTimeout(handle)
}

function scheduleImmediate(run: () => void): CancelFunction {
  const handle = setImmediate(run)
  return () => clearImmediate(handle)
}

/** Returns secure random numbers. They are fetched in blocks, because each call to the system is slow. */
function createSecureRandom(): Random {
  const block = new Uint32Array(256)
  let left = 0
  return {
    u32() {
      if (left === 0) {
        randomFillSync(block)
        left = block.length
      }
      return block[--left] ?? 0
    },
    bytes: (length) => randomFillSync(new Uint8Array(length)),
  }
}

const createUnsupportedError = (message: string) => err({ code: "ENOSYS", message })
const unavailable = createUnsupportedError("internal error: this thread was started without support for packet sockets")
const noPackets: PacketSocketApi = {
  interfaces: () => unavailable,
  watchInterfaces: () => unavailable,
  open: () => unavailable,
}
const noDatagrams: DatagramSocketApi = {
  open: () => createUnsupportedError("internal error: this thread was started without support for BFD's UDP sockets"),
}
