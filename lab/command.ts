import { randomInt } from "node:crypto"
import { setTimeout } from "node:timers/promises"
import { UserError } from "../common/user-error.ts"
import { speakerFlags as allSpeakerFlags } from "../daemon/flags/daemon.ts"
import { parseFlags } from "../daemon/flags/parse.ts"
import { readLivenessSettings } from "../daemon/liveness.ts"
import { detectNamespaceAccess, restartInUserNamespace } from "./privileges.ts"
import { runLabChaos } from "./chaos.ts"
import { runLabDemo } from "./demo.ts"
import { runDashboard } from "../command/ui/web/run.ts"
import { canDrainConnections } from "./draining.ts"
import { createFaultInjector } from "./experiments.ts"
import { isFrrInstalled } from "./frr.ts"
import { runInteractiveLab } from "./interact.ts"
import { type TestLab, startTestLab } from "./lab.ts"
import { isLabName } from "../command/admin/connect/local-labs.ts"
import { createLabLayout } from "./layout.ts"
import { systemNamespace } from "./objects.ts"
import { isInstalled, runProgram } from "./run.ts"
import { abortable } from "./wait.ts"

type Reporter = (line: string) => void

export interface LabOptions {
  readonly name: string
  readonly nodes: number
  readonly bgp: string
  readonly dhcp?: boolean
  /** The speakers' flags of the same names. */
  readonly detectionTime?: string
  readonly restartTime?: string
  readonly heartbeatsBypassTc?: boolean
  readonly network: "auto" | "real" | "simulated"
  /** The scenario to run. Without one, the lab runs until Ctrl-C. */
  readonly script?: string
  readonly seed?: number
}

/**
 * Runs `troupe lab`, cleans up, and returns the exit code.
 * @throws {UserError} if an option is invalid or a prerequisite is missing.
 */
export async function runLabCommand(options: LabOptions): Promise<number> {
  // The lab's programs talk over Unix sockets, which Node lacks on Windows.
  if (process.platform === "win32") throw new UserError("On Windows, run the test lab in WSL 2.")
  const { seed, bgp } = await checkOptions(options)
  const speakerFlags = buildSpeakerFlags(options)

  // Debian installs BIRD outside the PATH of ordinary users.
  if (process.getuid?.() !== 0) process.env["PATH"] += ":/usr/sbin:/sbin"
  const advice = await prepareNetwork(options)
  const { dhcp: hasDhcp = false } = options
  if (hasDhcp && advice !== undefined) throw new UserError(`--dhcp needs real packets: ${advice}.`)
  if (hasDhcp && !(await isInstalled("dnsmasq"))) throw new UserError("--dhcp needs dnsmasq (Debian: dnsmasq-base).")
  if (advice === undefined && options.nodes > 1 && (await canDrainConnections()))
    speakerFlags.push("--connection-draining")

  const stopped = new AbortController()
  const signals = ["SIGINT", "SIGTERM", "SIGHUP"] as const
  for (const signal of signals) process.on(signal, () => stopped.abort())

  let reporter: Reporter = console.log
  const report: Reporter = (line) => reporter(line)
  const plan = createLabLayout(options.name, options.nodes)
  const lab = await startTestLab(plan, { report }, { bgp, speakerFlags, hasDhcp, isSimulated: advice !== undefined })
  const notices = listNotices(lab, advice)

  try {
    for (const notice of notices) report(notice)
    if (options.script === "demo")
      return await runScript(() => runLabDemo(lab, report), report, lab.layout.directory, stopped.signal)
    if (options.script === "chaos")
      return await abortable(stopped.signal, runLabChaos(lab, seed, report, stopped.signal))
    return await runWithPage(lab, (page) => {
      report(page)
      const listen = (listener: Reporter) => {
        reporter = listener
      }
      return runInteractiveLab(lab, { banner: [...notices, page], listen }, stopped.signal)
    })
  } finally {
    reporter = console.log
    await lab.stop()
  }
}

async function checkOptions(options: LabOptions): Promise<{ seed: number; bgp: TestLab["bgp"] }> {
  if (!isLabName(options.name))
    throw new UserError(`--name "${options.name}" is invalid. Use lowercase letters, digits and dashes.`)
  if (!(options.nodes >= 1 && options.nodes <= 9)) throw new UserError("--nodes must be a number from 1 to 9.")
  if (options.script !== undefined && !["demo", "chaos"].includes(options.script)) {
    throw new UserError(`Unknown script "${options.script}". Available: demo, chaos.`)
  }

  const { seed = randomInt(1_000_000) } = options
  if (!Number.isInteger(seed) || seed < 0 || seed >= 2 ** 31)
    throw new UserError(`--seed must be a number from 0 to ${2 ** 31 - 1}.`)

  const { bgp } = options
  if (bgp !== "native" && bgp !== "frr") throw new UserError(`Unknown BGP mode "${bgp}". Available: native, frr.`)
  if (bgp === "frr" && !(await isFrrInstalled()))
    throw new UserError("--bgp frr needs FRR: install Debian's packages frr and frr-pythontools")

  if (options.script === "demo" && options.nodes < 2)
    throw new UserError("The demo shows a failover and needs at least 2 nodes.")
  return { seed, bgp }
}

/** Says what this lab lacks. `advice` tells how to get real packets, if the network is simulated. */
function listNotices(lab: TestLab, advice: string | undefined): string[] {
  if (advice !== undefined)
    return ["The test lab uses a simulated network, so BGP and HTTP are not available.", `For real packets, ${advice}.`]
  return lab.hasRouter ? [] : ["The test lab has no BGP router. To get one, install BIRD (Debian: bird2)."]
}

/** @throws {UserError} if a speaker would refuse them. */
function buildSpeakerFlags({ detectionTime, restartTime, heartbeatsBypassTc }: LabOptions): string[] {
  const args = Object.entries({ "detection-time": detectionTime, "restart-time": restartTime }).flatMap(
    ([name, value]) => (value === undefined ? [] : [`--${name}=${value}`]),
  )
  if (heartbeatsBypassTc) args.push("--heartbeats-bypass-tc")
  const flags = parseFlags(allSpeakerFlags, args, {})
  if (flags.ok) readLivenessSettings(flags.value)
  return args
}

/**
 * Gets permission to create network namespaces for the test lab (`troupe lab`).
 * Returns undefined on success, or else advice for the user.
 */
async function prepareNetwork({ network, bgp }: LabOptions): Promise<string | undefined> {
  const access =
    network === "simulated"
      ? ({ kind: "unavailable", advice: "omit --network simulated" } as const)
      : await detectNamespaceAccess()
  if (bgp === "frr" && access.kind !== "direct")
    throw new UserError("--bgp frr needs root privileges and cannot use a simulated network.")
  if (access.kind === "user-namespace") restartInUserNamespace()
  if (access.kind !== "unavailable") return undefined
  if (network === "real")
    throw new UserError(
      `Cannot create the network namespaces that --network real needs. To fix this, ${access.advice}.`,
    )
  // Return advice on how to enable network namespaces. The caller then starts the test lab with a simulated network.
  return access.advice
}

/** Serves the web dashboard while `use` runs. `use` gets a line to print: the dashboard's URL, or why it failed. */
async function runWithPage<T>(lab: TestLab, use: (line: string) => Promise<T>): Promise<T> {
  const closed = new AbortController()
  const options = {
    lab: lab.layout.name,
    troupeNamespace: systemNamespace,
    port: 0,
    experiments: createFaultInjector(lab),
  }
  let page: Promise<void> = Promise.resolve()
  const line = await new Promise<string>((resolve) => {
    page = runDashboard(options, (address) => resolve(`Web page: ${address}`), closed.signal).catch((error: Error) =>
      resolve(`Cannot serve the web dashboard: ${error.message}`),
    )
  })
  try {
    return await use(line)
  } finally {
    closed.abort()
    await page
  }
}

/** Runs a scenario and returns the exit code. On failure, prints the end of each log in `directory`. */
export async function runScript(
  scenario: () => Promise<void>,
  report: (line: string) => void,
  directory: string,
  stopped: AbortSignal,
): Promise<number> {
  const startMs = performance.now()
  try {
    await abortable(stopped, scenario())
    report(`all steps passed (${((performance.now() - startMs) / 1000).toFixed(1)} s)`)
    return 0
  } catch (error) {
    if (!(error instanceof UserError)) throw error
    report(`FAILED: ${error.message}`)
    await setTimeout(100)
    for (const line of await readLastLogLines(directory)) console.log(line)
    return 1
  }
}

/** Returns the last 15 lines of each log file in the directory. */
async function readLastLogLines(directory: string): Promise<string[]> {
  const { out } = await runProgram("sh", ["-c", 'cd "$0" && tail -n 15 *.log', directory])
  return out.trim().split("\n")
}
