import { randomBytes } from "node:crypto"
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { parseIp } from "../../../protocols/ip.ts"
import { type NodeFrame, PcapngWriter } from "../capture/pcapng-writer.ts"
import { UsageError, UserError } from "../../../common/user-error.ts"
import { fetchCapture, fetchSpeakerStatus } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { printError, describeSystemError } from "../../../common/output.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import { withCluster } from "../../admin/connect/cluster.ts"
import type { CommandTarget } from "../../admin/connect/target.ts"
import { fetchServices, getIngressAddresses, type ServiceScope } from "../../admin/connect/select-services.ts"
import { createStopSignal } from "../waiting.ts"

export interface CaptureOptions extends DaemonOptions, ServiceScope {
  readonly write?: string
  readonly nodes?: string
  readonly seconds?: string
  readonly packets: string
}

const pollIntervalMs = 500
/** The capture ends if no speaker responds for this long. The first response from a busy node can be slow. */
const responseTimeoutMs = 20_000

/**
 * Runs `troupe capture` and returns the exit code.
 * @throws {UserError} if the target or a node is not found, or the output cannot be written.
 */
export async function runCaptureCommand(target: CommandTarget, options: CaptureOptions): Promise<number> {
  const maxPackets = parsePositiveInteger("--packets", options.packets)
  const seconds =
    options.seconds === undefined ? Number.POSITIVE_INFINITY : parsePositiveInteger("--seconds", options.seconds)
  const write = createWriter(options.write)

  return withDaemons(options, async ({ daemons, missing }) => {
    const speakers = selectSpeakers(daemons, options.nodes)
    const address = await resolveTargetAddress(target, speakers, options)

    const signal = createStopSignal()
    const id = randomBytes(8).toString("hex")
    const file = new PcapngWriter(write)
    const problems = new Map<string, string>()
    const endMs = performance.now() + seconds * 1000
    let packets = 0
    let dropped = 0
    let lastResponseMs = performance.now()

    while (!signal.aborted && packets < maxPackets) {
      const isLast = performance.now() >= endMs
      const refusing = new Set<string>()
      const frames: NodeFrame[] = []
      await Promise.all(
        speakers.map(async ({ name: node, at }) => {
          try {
            const response = await fetchCapture(at, id, address)
            dropped += response.dropped
            lastResponseMs = performance.now()
            if (response.problem === undefined) problems.delete(node)
            else reportProblem(problems, node, response.problem)
            if (response.interfaces === 0) refusing.add(node)
            for (const frame of response.frames) frames.push({ node, ...frame })
          } catch (thrown) {
            if (!(thrown instanceof UserError)) throw thrown
            reportProblem(problems, node, thrown.message)
          }
        }),
      )

      file.add(frames.slice(0, maxPackets - packets))
      packets += frames.length
      if (isLast || refusing.size === speakers.length || performance.now() - lastResponseMs > responseTimeoutMs) break
      const delayMs = Math.max(0, Math.min(pollIntervalMs, endMs - performance.now()))
      await setTimeout(delayMs, undefined, { signal }).catch(() => undefined)
    }

    printError(`${Math.min(packets, maxPackets)} packets from ${speakers.length - problems.size} nodes`)
    if (dropped > 0) printError(`${dropped} packets were not captured because a speaker's capture buffer was full`)
    for (const error of missing) printError(`troupe: ${error}`)
    return problems.size + missing.length > 0 ? exitCode.unknown : exitCode.ok
  })
}

/** Prints a capture error of a node, unless the node's previous error was the same. */
function reportProblem(problems: Map<string, string>, node: string, problem: string): void {
  if (problems.get(node) !== problem) printError(`troupe: ${node}: ${problem}`)
  problems.set(node, problem)
}

function parsePositiveInteger(option: string, text: string): number {
  if (!/^[1-9]\d{0,8}$/.test(text)) throw new UserError(`${option} ${text}: expected a positive integer`)
  return Number(text)
}

/** Returns a writer that opens the file on first use, so that a capture that fails to start overwrites nothing. */
function createWriter(file: string | undefined): (bytes: Uint8Array) => void {
  if (file === undefined && process.stdout.isTTY)
    throw new UserError("The output is binary. Use -w FILE, or pipe it into `tcpdump -r -` or `wireshark -k -i -`")
  if (file === undefined || file === "-") return (bytes) => void process.stdout.write(bytes)
  let descriptor: number | undefined
  return (bytes) => {
    try {
      descriptor ??= fs.openSync(file, "w", 0o600)
      fs.writeSync(descriptor, bytes)
    } catch (thrown) {
      throw new UserError(`${file} cannot be written: ${describeSystemError(thrown)}`)
    }
  }
}

function selectSpeakers(daemons: readonly Daemon[], nodes: string | undefined): readonly Daemon[] {
  const speakers = daemons.filter(({ component }) => component !== "controller")
  if (speakers.length === 0) throw new UserError("No speaker found.")
  if (nodes === undefined) return speakers
  const names = nodes.split(",")
  const unknown = names.find((name) => !speakers.some((speaker) => speaker.name === name))
  if (unknown !== undefined)
    throw new UserError(
      `--nodes lists ${unknown}, which runs no speaker. Available: ${speakers.map(({ name }) => name).join(", ")}`,
    )
  return speakers.filter(({ name }) => names.includes(name))
}

/**
 * Returns the IP address whose traffic to capture. A name without a resource type refers to a BGPPeer if one has that name, and
 * otherwise to a Service.
 */
async function resolveTargetAddress(
  { type, name }: CommandTarget,
  speakers: readonly Daemon[],
  options: CaptureOptions,
): Promise<string> {
  if (name === undefined) throw new UsageError("Name an address, a Service or a BGPPeer.")
  const isService = type === "service" || (type === undefined && options.namespace !== undefined)
  const known = parseIp(name) ?? (isService ? undefined : await findPeerAddress(name, speakers))
  if (known !== undefined) return known
  if (type === "peer") throw new UserError(`No speaker has a session with the BGPPeer ${name}.`)
  const services = await withCluster(options, (cluster) => fetchServices(cluster, name, options))
  const [first, ...others] = services.flatMap(getIngressAddresses)
  if (first === undefined) throw new UserError(`Service ${name} has no address.`)
  if (others.length > 0)
    printError(`Capturing ${first}. To capture ${others.join(" or ")}, pass that address as the argument.`)
  return first
}

/** Returns the peer's address from the first speaker that has a session with it, and warns if others use another. */
async function findPeerAddress(name: string, speakers: readonly Daemon[]): Promise<string | undefined> {
  const statuses = await Promise.all(speakers.map(({ at }) => fetchSpeakerStatus(at).catch(() => null)))
  const sessions = statuses.flatMap((status) => status?.sessions.filter((session) => session.name === name) ?? [])
  const [first, ...others] = new Set(sessions.flatMap(({ transport }) => parseIp(transport.remote.address) ?? []))
  if (others.length > 0)
    printError(`Capturing ${first}. To capture ${others.join(" or ")}, pass that address as the argument.`)
  return first
}
