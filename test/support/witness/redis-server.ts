import { type ChildProcess, execFile, spawn } from "node:child_process"
import { once } from "node:events"
import { mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { promisify } from "node:util"
import { until } from "../until.ts"

const run = promisify(execFile)

/** A real Redis on a Unix socket in a temporary directory, without persistence. */
export class RedisServer {
  readonly #directory = mkdtempSync(join(tmpdir(), "troupe-redis-"))
  readonly #options: readonly string[]
  #process: ChildProcess | undefined

  constructor(...options: readonly string[]) {
    this.#options = options
  }

  get socket(): string {
    return join(this.#directory, "redis.sock")
  }
  get url(): string {
    return `unix://${this.socket}`
  }

  async start(): Promise<this> {
    const quiet = ["--save", "", "--appendonly", "no", "--daemonize", "no", "--dir", this.#directory]
    const args = ["--port", "0", "--unixsocket", this.socket, ...quiet, ...this.#options]
    this.#process = spawn("redis-server", args, { stdio: "ignore" })
    // The socket exists before Redis listens on it.
    const answers = async () => ((await this.cli("PING").catch(() => "")) === "" ? undefined : true)
    await until(() => (this.running ? answers() : true), "Redis does not answer")
    return this
  }

  /** True if the process is alive. It exits at once if its port is in use. */
  get running(): boolean {
    return this.#process?.exitCode === null && this.#process.signalCode === null
  }

  async kill(): Promise<void> {
    const child = this.#process
    if (child === undefined || child.exitCode !== null || child.signalCode !== null) return
    const exited = once(child, "exit")
    child.kill("SIGKILL")
    await exited
    rmSync(this.socket, { force: true })
  }

  async cli(...args: readonly string[]): Promise<string> {
    const { stdout } = await run("redis-cli", ["-s", this.socket, ...args])
    return stdout.trim()
  }

  async remove(): Promise<void> {
    await this.kill()
    rmSync(this.#directory, { recursive: true, force: true })
  }
}
