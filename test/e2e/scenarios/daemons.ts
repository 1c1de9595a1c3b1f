import { pollUntil } from "../../../lab/wait.ts"
import type { Program } from "../../support/bundled/program.ts"
import { type Daemon, startDaemon } from "../../support/controller/daemon.ts"
import { installNamespace } from "./objects.ts"

/** A generous timeout for slow machines. */
export const timeoutMs = 60_000

export type Account = "controller" | "speaker"

/** Runs the real daemons as child processes. One controller is the active one. */
export class Daemons {
  readonly #directory: string
  readonly #kubeconfigOf: (account: Account) => Promise<string>
  readonly #running = new Set<Daemon>()
  #controller: Daemon | undefined
  #started = 0
  /** The build that later daemons run. Defaults to `troupeMain`. */
  build: Program | undefined

  /** `kubeconfigOf` returns the path of a kubeconfig for a service account. */
  constructor(directory: string, kubeconfigOf: (account: Account) => Promise<string>) {
    this.#directory = directory
    this.#kubeconfigOf = kubeconfigOf
  }

  get controller(): Daemon {
    if (this.#controller === undefined) throw new Error("no controller is at work")
    return this.#controller
  }

  async start(program: Account, ...args: readonly string[]): Promise<Daemon> {
    // Scenarios share a cluster and expect MetalLB's order of addresses, unless they turn retention on.
    const election = program === "controller" ? ["--leader-elect-lease-duration=6s", "--address-retention=0"] : []
    return this.#launch(program, undefined, [`--kubeconfig=${await this.#kubeconfigOf(program)}`, ...election, ...args])
  }

  /** Starts a daemon in a network namespace. `args` must tell it how to reach the API server. */
  startInside(networkNamespace: string, program: Account, ...args: readonly string[]): Daemon {
    return this.#launch(program, networkNamespace, args)
  }

  #launch(program: Account, networkNamespace: string | undefined, args: readonly string[]): Daemon {
    const daemon = startDaemon({
      directory: this.#directory,
      name: `${program}-${++this.#started}`,
      program,
      launcher: this.build?.command(program),
      ...(networkNamespace !== undefined && { networkNamespace }),
      args: [`--namespace=${installNamespace}`, ...args],
    })
    this.#running.add(daemon)
    return daemon
  }

  readonly ready = (daemon: Daemon, how: "ok" | "standby" = "ok"): Promise<true> =>
    pollUntil(`waiting for a daemon to be ${how}`, timeoutMs, async () => {
      if (daemon.child.exitCode !== null) throw new Error(`it ended: ${JSON.stringify(daemon.lines().slice(-5))}`)
      return (await daemon.debugGet("/readyz")) === `${how}\n`
    })

  /** Starts the active controller without webhooks, and waits until it is ready. */
  async startController(): Promise<Daemon> {
    this.#controller = await this.start("controller", "--webhook-mode=disabled")
    await this.ready(this.#controller)
    return this.#controller
  }

  /** Stops the active controller, by default gracefully like a kubelet. */
  async stopController(signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    const daemon = this.#controller
    this.#controller = undefined
    if (daemon !== undefined) await this.end(daemon, signal)
  }

  /** Makes `daemon` the active controller. */
  adopt(daemon: Daemon): void {
    this.#controller = daemon
  }

  async end(daemon: Daemon, signal: NodeJS.Signals = "SIGTERM"): Promise<void> {
    daemon.child.kill(signal)
    await daemon.ended
    this.#running.delete(daemon)
  }

  async endAll(): Promise<void> {
    for (const daemon of this.#running) await this.end(daemon, "SIGKILL")
  }

  /** Leaves only the active controller running, and starts one if there is none. */
  async settle(): Promise<void> {
    for (const daemon of this.#running) if (daemon !== this.#controller) await this.end(daemon)
    if (this.#controller === undefined) await this.startController()
  }

  /** Returns the running daemons' log lines about missing permissions. */
  forbidden(): readonly Readonly<Record<string, unknown>>[] {
    const lines = [...this.#running].flatMap((daemon) => daemon.lines())
    return lines.filter((line) => JSON.stringify(line).includes("is forbidden"))
  }
}
