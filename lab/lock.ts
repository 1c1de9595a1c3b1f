import fs from "node:fs"
import { UserError } from "../common/user-error.ts"
import {
  isLabRootTrusted,
  getLabRoot,
  labRootVariable,
  readLabProcessId,
  readProcessStartTicks,
} from "../command/admin/connect/local-labs.ts"
import type { LabLayout } from "./layout.ts"
import { removeNetwork } from "./network.ts"
import { isInstalled, killProcess } from "./run.ts"
import { describeSystemError } from "../common/output.ts"

/**
 * Checks that this process can create network namespaces directly.
 * @throws {UserError} naming the missing program or capability.
 */
export async function checkPrerequisites(): Promise<void> {
  if (process.platform !== "linux") throw new UserError("The test lab needs Linux, because it uses network namespaces.")
  for (const [program, debianPackage] of Object.entries({ ip: "iproute2", curl: "curl" }))
    if (!(await isInstalled(program)))
      throw new UserError(`The test lab needs the program ${program}. Install the package ${debianPackage}.`)
  const missing = listMissingCapabilities()
  if (missing.length > 0)
    throw new UserError(`The test lab lacks the Linux capabilities ${missing.join(", ")}. Run it as root to get them.`)
}

/** Lists the capabilities that network namespaces need and this process lacks. Linux only. */
export function listMissingCapabilities(): readonly string[] {
  const effective = /^CapEff:\s*([0-9a-f]+)/m.exec(fs.readFileSync("/proc/self/status", "utf8"))?.[1] ?? "0"
  const bits = { CAP_NET_ADMIN: 12n, CAP_NET_RAW: 13n, CAP_SYS_ADMIN: 21n }
  return Object.entries(bits).flatMap(([name, bit]) => ((BigInt(`0x${effective}`) >> bit) & 1n ? [] : name))
}

/**
 * Reserves the name and directory of a local test cluster. First removes anything that an earlier run left behind.
 * @throws {UserError} if the name is in use.
 */
export async function lockLab(lab: LabLayout): Promise<void> {
  try {
    fs.mkdirSync(getLabRoot(), { recursive: true, mode: 0o700 })
  } catch (error) {
    throw new UserError(
      `Cannot create ${getLabRoot()}: ${describeSystemError(error)}. Set ${labRootVariable} to another directory.`,
    )
  }
  if (!isLabRootTrusted())
    throw new UserError(`${getLabRoot()} belongs to another user. Set ${labRootVariable} to a directory of your own.`)
  const owner = readLabProcessId(lab.name)
  if (owner !== undefined) {
    throw new UserError(
      `A test lab named ${lab.name} is already running (process ${owner}). Stop it, or choose another --name.`,
    )
  }
  await unlockLab(lab)
  try {
    fs.mkdirSync(lab.directory, { recursive: true, mode: 0o700 })
    fs.writeFileSync(`${lab.directory}/pid`, `${process.pid} ${readProcessStartTicks(process.pid)}\n`, {
      flag: "wx",
    })
  } catch (error) {
    const code = (error as NodeJS.ErrnoException).code
    if (code === "EEXIST") throw new UserError(`A test lab named ${lab.name} is already starting.`)
    throw new UserError(`cannot create the directory ${lab.directory}: ${code}`)
  }
}

/** Tears down a local test cluster: kills its remaining processes, and removes its network namespaces and files. */
export async function unlockLab(lab: LabLayout): Promise<void> {
  for (const pid of findOrphanedProcesses(lab)) killProcess(pid)
  await removeNetwork(lab)
  fs.rmSync(lab.directory, { recursive: true, force: true })
}

/** Lists the surviving processes of a killed lab. Checks their command lines, since process IDs are reused. */
function findOrphanedProcesses(lab: LabLayout): number[] {
  const files = fs.existsSync(lab.directory) ? fs.readdirSync(lab.directory) : []
  return files
    .filter((file) => file.endsWith(".pid"))
    .map((file) => Number(fs.readFileSync(`${lab.directory}/${file}`, "utf8")))
    .filter((pid) => pid > 0 && readCommandLine(pid).includes(`${lab.directory}/`))
}

function readCommandLine(pid: number): string {
  try {
    return fs.readFileSync(`/proc/${pid}/cmdline`, "utf8")
  } catch {
    return ""
  }
}
