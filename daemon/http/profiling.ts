import type { Profiler, Runtime } from "node:inspector"
import { Session } from "node:inspector/promises"
import { setTimeout } from "node:timers/promises"
import { gzipSync } from "node:zlib"
import { err, ok, type Result } from "../../common/result.ts"
import type { StackFrame, PprofProfile, StackSample } from "./pprof-format.ts"
import { type HandlerResponse, type HttpHandler, type HttpListenAddress, textResponse } from "./serve.ts"

/** The interval between CPU profile samples. It equals Go's default rate of 100 Hz. */
const cpuPeriodUs = 10_000
const heapPeriodBytes = 512 * 1024
const maxSeconds = 300

/** Parses `host:port`, or `:port` for all addresses. */
export function parseProfilingAddress(address: string): Result<HttpListenAddress, string> {
  const parts = /^(.*):(\d{1,5})$/.exec(address)
  const port = Number(parts?.[2])
  if (!parts || port > 65_535) return err(`pprof-bind-address: ${JSON.stringify(address)} is not host:port`)
  return ok({ host: (parts[1] ?? "").replace(/^\[(.*)\]$/, "$1") || "0.0.0.0", port })
}

export interface ProfilingServer {
  readonly handler: HttpHandler
  readonly stop: () => void
}

/**
 * Serves `/debug/pprof/profile?seconds=N` and `/debug/pprof/heap` for the main thread, like Go's `net/http/pprof`. Heap
 * sampling starts at once.
 */
export async function startProfiling(): Promise<ProfilingServer> {
  const session = new Session()
  session.connect()
  await session.post("HeapProfiler.startSampling", { samplingInterval: heapPeriodBytes })
  let isProfiling = false
  const handler: HttpHandler = async ({ path, query }) => {
    if (path === "/debug/pprof/" || path === "/debug/pprof") return textResponse("profile?seconds=30\nheap")
    if (path === "/debug/pprof/heap") return toProfileResponse(await readHeapProfile(session))
    if (path !== "/debug/pprof/profile") return undefined
    const seconds = Number(query.get("seconds") ?? "30")
    if (!(seconds > 0 && seconds <= maxSeconds)) return textResponse(`seconds must be 1 to ${maxSeconds}`, 400)
    if (isProfiling) return textResponse("Could not enable CPU profiling: cpu profiling already in use", 500)
    isProfiling = true
    try {
      return await toProfileResponse(await recordCpuProfile(session, seconds * 1000))
    } finally {
      isProfiling = false
    }
  }
  return { handler, stop: () => session.disconnect() }
}

async function toProfileResponse(profile: PprofProfile): Promise<HandlerResponse> {
  const { encodeProfile } = await import("./pprof-format.ts")
  return { status: 200, type: "application/octet-stream", body: "", bytes: gzipSync(encodeProfile(profile)) }
}

const toStackFrame = ({ functionName, url, lineNumber }: Runtime.CallFrame): StackFrame => ({
  function: functionName || "(anonymous)",
  file: url.replace(/^file:\/\//, ""),
  line: lineNumber + 1,
})

async function recordCpuProfile(session: Session, durationMs: number): Promise<PprofProfile> {
  const startNs = BigInt(Date.now()) * 1_000_000n
  await session.post("Profiler.enable")
  await session.post("Profiler.setSamplingInterval", { interval: cpuPeriodUs })
  await session.post("Profiler.start")
  await setTimeout(durationMs)
  const { profile } = await session.post("Profiler.stop")
  await session.post("Profiler.disable")

  return {
    valueTypes: [
      ["samples", "count"],
      ["cpu", "nanoseconds"],
    ],
    samples: collectCpuStacks(profile),
    periodType: ["cpu", "nanoseconds"],
    period: cpuPeriodUs * 1000,
    startNs,
    durationNs: BigInt(Math.round(durationMs * 1e6)),
  }
}

/** Adds up V8's samples by call stack. */
function collectCpuStacks({ nodes, samples = [], timeDeltas = [] }: Profiler.Profile): StackSample[] {
  const measured = new Map<number, { count: number; us: number }>()
  for (const [i, id] of samples.entries()) {
    const total = measured.get(id) ?? { count: 0, us: 0 }
    total.count++
    // Attribute the time between this sample and the next one to this sample's call stack.
    total.us += Math.max(0, timeDeltas[i + 1] ?? 0)
    measured.set(id, total)
  }

  const parents = new Map(nodes.flatMap(({ id, children = [] }) => children.map((child) => [child, id] as const)))
  const byId = new Map(nodes.map((node) => [node.id, node]))
  const stacks: StackSample[] = []
  for (const [id, { count, us }] of measured) {
    const frames: StackFrame[] = []
    for (let at = byId.get(id); at !== undefined; at = byId.get(parents.get(at.id) ?? 0))
      if (at.callFrame.functionName !== "(root)") frames.push(toStackFrame(at.callFrame))
    // Omit the samples in which the thread was idle, as Go's CPU profiles do.
    if (frames[0] !== undefined && frames[0].function !== "(idle)") stacks.push({ frames, values: [count, us * 1000] })
  }
  return stacks
}

async function readHeapProfile(session: Session): Promise<PprofProfile> {
  const { profile } = await session.post("HeapProfiler.getSamplingProfile")
  const stacks: StackSample[] = []
  const walk = (node: typeof profile.head, above: readonly StackFrame[]): void => {
    const frames = node.callFrame.functionName === "(root)" ? above : [toStackFrame(node.callFrame), ...above]
    if (node.selfSize > 0 && frames.length > 0) stacks.push({ frames, values: [node.selfSize] })
    for (const child of node.children) walk(child, frames)
  }
  walk(profile.head, [])
  return {
    valueTypes: [["inuse_space", "bytes"]],
    samples: stacks,
    periodType: ["space", "bytes"],
    period: heapPeriodBytes,
    startNs: BigInt(Date.now()) * 1_000_000n,
    durationNs: 0n,
  }
}
