import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import type { GossipConfig } from "../../../cluster/gossip-config.ts"
import type { GossipCounters, Member } from "../../../cluster/messages.ts"
import { until } from "../until.ts"

/** A ring member in a separate process, running either Troupe or memberlist. */
export interface Peer {
  readonly name: string
  readonly address: string
  port: number
  /** Returns the members that this node considers alive or suspect. */
  members(): string[]
  /** Returns when this node last saw the member die or leave, in Unix milliseconds, or undefined if never. */
  departureMs(name: string): number | undefined
  join(other: Peer): void
  leave(): void
  kill(): void
  /** Stops the node gracefully by closing its standard input. */
  end(): Promise<void>
  readonly log: string[]
}

const at = ({ address, port }: Peer): string => (address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`)

interface Line {
  [key: string]: unknown
  atMs: number
}

const running = new Set<ChildProcessWithoutNullStreams>()
export function endAll(): void {
  for (const child of running) child.kill("SIGKILL")
}

function run(
  command: string,
  args: readonly string[],
  log: string[],
  line: (line: Line) => void,
): ChildProcessWithoutNullStreams {
  const child = spawn(command, args, { stdio: ["pipe", "pipe", "pipe"] })
  running.add(child)
  child.once("exit", (code) => {
    running.delete(child)
    log.push(`exit ${code}`)
  })
  child.stdin.on("error", () => {})
  createInterface({ input: child.stdout }).on("line", (text) => line(JSON.parse(text) as Line))
  createInterface({ input: child.stderr }).on("line", (text) => log.push(text))
  return child
}

function ending(child: ChildProcessWithoutNullStreams): Pick<Peer, "kill" | "end"> {
  return {
    kill: () => void child.kill("SIGKILL"),
    end: () =>
      new Promise((resolve) => {
        if (child.exitCode !== null || child.signalCode !== null) return resolve()
        child.once("exit", () => resolve())
        child.stdin.end()
      }),
  }
}

export interface TroupePeer extends Peer {
  readonly seen: Member[]
  states(): Record<string, string>
  counters(): Promise<GossipCounters>
}

export async function startTroupe(config: GossipConfig, thread = false): Promise<TroupePeer> {
  const log: string[] = []
  const gone = new Map<string, number>()
  let seen: Member[] = []
  let counted: ((counters: GossipCounters) => void) | undefined
  const args = [
    fileURLToPath(new URL("node.ts", import.meta.url)),
    JSON.stringify(config),
    ...(thread ? ["thread"] : []),
  ]
  const child = run(process.execPath, args, log, (line) => {
    if (line["kind"] === "gossip-counters") counted?.(line as unknown as GossipCounters)
    if (line["kind"] !== "members") return
    const next = line["members"] as Member[]
    for (const { name, state } of next) {
      const before = seen.find((member) => member.name === name)
      const hasDeparted =
        (state === "dead" || state === "left") && before && before.state !== "dead" && before.state !== "left"
      if (hasDeparted) gone.set(name, line.atMs)
    }
    seen = next
  })

  const peer: TroupePeer = {
    name: config.name,
    address: config.bindAddress,
    port: config.bindPort,
    log,
    get seen() {
      return seen
    },
    members: () => seen.filter(({ state }) => state === "alive" || state === "suspect").map(({ name }) => name),
    states: () => Object.fromEntries(seen.map(({ name, state }) => [name, state])),
    departureMs: (name) => gone.get(name),
    join: (other) => child.stdin.write(`peers ${at(other)}\n`),
    leave: () => child.stdin.write("leave\n"),
    counters: () =>
      new Promise((resolve) => {
        counted = resolve
        child.stdin.write("counters\n")
      }),
    ...ending(child),
  }

  await until(
    () => seen.some(({ name }) => name === config.name),
    () => `${config.name} did not start: ${log.join("\n").slice(0, 2000)}`,
  )
  peer.port = seen.find(({ name }) => name === config.name)?.port ?? 0
  return peer
}

export async function startMemberlist(
  binary: string,
  name: string,
  address: string,
  flags: readonly string[],
): Promise<Peer> {
  const log: string[] = []
  const members = new Set<string>()
  const gone = new Map<string, number>()
  let port = 0

  const child = run(binary, ["-name", name, "-bind", address, ...flags], log, (line) => {
    const node = line["node"] as string
    if (line["event"] === "started") port = line["port"] as number
    if (line["event"] === "join") members.add(node)
    if (line["event"] !== "leave") return
    members.delete(node)
    gone.set(node, line.atMs)
  })
  await until(
    () => port > 0,
    () => `${name} did not start: ${log.join("\n").slice(0, 2000)}`,
  )

  return {
    name,
    address,
    port,
    log,
    members: () => [...members],
    departureMs: (other) => gone.get(other),
    join: (other) => child.stdin.write(`join ${at(other)}\n`),
    leave: () => child.stdin.write("leave\n"),
    ...ending(child),
  }
}
