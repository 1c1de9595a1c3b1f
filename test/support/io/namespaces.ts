import { execFile, execFileSync, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { until } from "../until.ts"
import { addNamespace } from "../add-namespace.ts"

const run = promisify(execFile)

export interface Program {
  /** The JSON lines that the program has printed so far. */
  readonly lines: unknown[]
  readonly pid: number
  send(command: unknown): void
  /** Returns the first past or future line that matches. */
  line<T>(fits: (line: T) => boolean, withinMs?: number): Promise<T>
  stop(): Promise<void>
}

/**
 * Two network namespaces, `host` with the program under test and `client`, joined by a veth pair named `eth0` in both. The
 * names include the process ID, so that test files can run in parallel.
 */
export class Wire {
  readonly host: string
  readonly client: string
  readonly #programs: Program[] = []

  constructor(name: string) {
    this.host = `troupe-test-${process.pid}-${name}-h`
    this.client = `troupe-test-${process.pid}-${name}-c`
  }

  static readonly hostMac = "02:00:00:00:00:0a"
  static readonly clientMac = "02:00:00:00:00:0b"

  up(): void {
    for (const namespace of [this.host, this.client]) {
      addNamespace(namespace)
      ip("-n", namespace, "link", "set", "lo", "up")
      // Disable duplicate address detection, so that link-local addresses are usable at once.
      execFileSync("ip", ["netns", "exec", namespace, "sysctl", "-qw", "net.ipv6.conf.default.accept_dad=0"])
    }
    this.plug()
    this.addressClient()
  }

  addressClient(): void {
    ip("-n", this.client, "addr", "add", "192.0.2.1/24", "dev", "eth0")
    ip("-n", this.client, "addr", "add", "2001:db8::1/64", "dev", "eth0", "nodad")
  }

  /** Creates the veth pair and sets both ends up. */
  plug(): void {
    const [host, client] = [this.host, this.client]
    const peer = ["peer", "name", "eth0", "address", Wire.clientMac, "netns", client]
    ip("link", "add", "eth0", "address", Wire.hostMac, "netns", host, "type", "veth", ...peer)
    for (const namespace of [host, client]) ip("-n", namespace, "link", "set", "eth0", "up")
  }

  unplug(): void {
    ip("-n", this.host, "link", "del", "eth0")
  }

  async down(): Promise<void> {
    for (const program of this.#programs) await program.stop()
    for (const namespace of [this.host, this.client]) spawnSync("ip", ["netns", "del", namespace])
  }

  /** Runs a command on the host and returns its output. Rejects if it fails. */
  onHost = (...command: readonly string[]): Promise<string> => inside(this.host, command)
  onClient = (...command: readonly string[]): Promise<string> => inside(this.client, command)
  /** Runs a command on the client and returns its output, even if it fails. */
  async clientTries(...command: readonly string[]): Promise<string> {
    try {
      return await this.onClient(...command)
    } catch (error) {
      if (error instanceof Error && "stdout" in error && typeof error.stdout === "string") return error.stdout
      throw error
    }
  }

  /** Starts a TypeScript program in the host's namespace that reads and prints JSON lines. */
  start(script: URL, ...args: readonly string[]): Program {
    const program = startInside(this.host, [process.execPath, fileURLToPath(script), ...args])
    this.#programs.push(program)
    return program
  }

  /** Starts a command in the client's namespace. Its output lines are strings. */
  watch(...command: readonly string[]): Program {
    const program = startInside(this.client, command)
    this.#programs.push(program)
    return program
  }
}

function ip(...args: readonly string[]): void {
  execFileSync("ip", args, { stdio: ["ignore", "ignore", "pipe"] })
}

async function inside(namespace: string, command: readonly string[]): Promise<string> {
  return (await run("ip", ["netns", "exec", namespace, ...command], { timeout: 30_000 })).stdout
}

function startInside(namespace: string, command: readonly string[]): Program {
  const child = spawn("ip", ["netns", "exec", namespace, ...command], { stdio: ["pipe", "pipe", "inherit"] })
  const exited = once(child, "exit")
  const lines: unknown[] = []
  createInterface({ input: child.stdout }).on("line", (line) => lines.push(parsed(line)))
  child.stdin.on("error", () => {})
  return {
    lines,
    pid: child.pid ?? 0,
    send: (command) => child.stdin.write(`${JSON.stringify(command)}\n`),
    async line<T>(fits: (line: T) => boolean, withinMs = 15_000) {
      const seen = () => `lines: ${JSON.stringify(lines)}`
      return (await until(() => lines.find((line) => fits(line as T)), seen, withinMs)) as T
    },
    async stop() {
      child.kill()
      await exited
    },
  }
}

function parsed(line: string): unknown {
  try {
    return JSON.parse(line) as unknown
  } catch {
    return line
  }
}
