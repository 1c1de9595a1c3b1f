import { setTimeout } from "node:timers/promises"
import { UserError } from "../common/user-error.ts"
import { preflight } from "./lock.ts"
import { demo } from "./demo.ts"
import { runDashboard } from "../ui/web/run.ts"
import { experimentsIn } from "./experiments.ts"
import { frrInstalled } from "./frr.ts"
import { interact } from "./interact.ts"
import { type Lab, startLab } from "./lab.ts"
import { isLabName } from "../admin/connect/local-labs.ts"
import { layout } from "./layout.ts"
import { systemNamespace } from "./objects.ts"
import { run } from "./run.ts"
import { unlessStopped } from "./wait.ts"

type Tell = (line: string) => void

export interface LabOptions {
  readonly name: string
  readonly nodes: number
  readonly bgp: string
  /** Runs unattended and exits; absent: stays until Ctrl-C. */
  readonly script?: string
}

/** `troupe lab`; gives the exit code. Whatever happens, nothing is left behind. */
export async function labCommand(options: LabOptions): Promise<number> {
  if (!isLabName(options.name)) throw new UserError(`--name ${options.name}: use small letters, digits and dashes`)
  if (!(options.nodes >= 1 && options.nodes <= 9)) throw new UserError("--nodes takes a number from 1 to 9")
  if (options.script !== undefined && options.script !== "demo") {
    throw new UserError(`there is no script named ${options.script}: the one there is, is demo`)
  }
  const { bgp } = options
  if (bgp !== "native" && bgp !== "frr") throw new UserError(`--bgp ${bgp}: there are native and frr`)
  if (bgp === "frr" && !(await frrInstalled()))
    throw new UserError("--bgp frr needs FRR: install Debian's packages frr and frr-pythontools")
  await preflight()
  const plan = layout(options.name, options.nodes)
  const stopped = new AbortController()
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const
  for (const signal of signals) process.on(signal, () => stopped.abort())
  let tell: Tell = console.log
  const say: Tell = (line) => tell(line)
  const lab = await startLab(plan, { said: say }, { bgp })
  try {
    if (options.script === "demo")
      return await unattended(() => demo(lab, say), say, lab.layout.directory, stopped.signal)
    return await withPage(lab, (page) => {
      say(page)
      // The screen covers what was said before it.
      const listen = (listener: Tell) => {
        tell = listener
        say(page)
      }
      return interact(lab, listen, stopped.signal)
    })
  } finally {
    tell = console.log
    await lab.stop()
  }
}

/** Shows the lab in a browser, too: there one can also cut links and gossip. `use` gets a line that says where. */
async function withPage<T>(lab: Lab, use: (page: string) => Promise<T>): Promise<T> {
  const closed = new AbortController()
  const options = { lab: lab.layout.name, namespace: systemNamespace, port: 0, experiments: experimentsIn(lab) }
  let page: Promise<void> = Promise.resolve()
  const line = await new Promise<string>((resolve) => {
    page = runDashboard(options, (address) => resolve(`in a browser: ${address}`), closed.signal).catch(
      (error: Error) => resolve(`not in a browser: ${error.message}`),
    )
  })
  try {
    return await use(line)
  } finally {
    closed.abort()
    await page
  }
}

/** Gives the exit code of a story: 0 if every step held, else 1, with the last lines of all logs in the directory. */
export async function unattended(
  story: () => Promise<void>,
  say: (line: string) => void,
  directory: string,
  stopped: AbortSignal,
): Promise<number> {
  const began = performance.now()
  try {
    await unlessStopped(stopped, story())
    say(`every step held (${((performance.now() - began) / 1000).toFixed(1)} s)`)
    return 0
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    say(`FAILED: ${error.message}`)
    await setTimeout(100)
    for (const line of await lastLogLines(directory)) console.log(line)
    return 1
  }
}

/** What the processes said last: gone with the lab's directory, so it is shown before. */
async function lastLogLines(directory: string): Promise<string[]> {
  const { out } = await run("sh", ["-c", `cd ${directory} && tail -n 15 *.log`])
  return out.trim().split("\n")
}
