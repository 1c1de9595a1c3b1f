import pkg from "../../../package.json" with { type: "json" }
import { UserError } from "../../../common/user-error.ts"
import { fetchRootActors } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { printError, print } from "../../../common/output.ts"
import { selectCluster } from "../../admin/connect/cluster.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { OutputFormat } from "../connect-options.ts"
import { formatTable } from "../../admin/table.ts"
import { findDefaultKubeconfig } from "../../../kubernetes/client/connection/default-config.ts"
import { isStructuredOutput, printStructured } from "../output.ts"

export interface VersionOptions extends DaemonOptions {
  readonly client?: boolean
  readonly output: OutputFormat
}

interface RunningVersion {
  readonly component: string
  readonly version: string
  /** The node names of the speakers, or the Pod names of the controllers, that run `version`. */
  readonly locations: readonly string[]
}

/** Runs `troupe version` and returns the exit code. */
export async function runVersionCommand(options: VersionOptions): Promise<number> {
  const errors: string[] = []
  const daemons =
    options.client !== true && (await hasTarget(options)) ? await listRunningVersions(options, errors) : []
  if (isStructuredOutput(options.output))
    printStructured(options.output, { troupe: pkg.version, node: process.version, daemons })
  else
    print(
      formatTable([
        ["troupe", pkg.version],
        ...daemons.map(({ component, version, locations }) => [component, version, locations.join(", ")]),
      ]),
    )
  for (const error of errors) printError(`troupe: ${error}`)
  if (errors.length > 0) return exitCode.unknown
  return daemons.every(({ version }) => version === pkg.version) ? exitCode.ok : exitCode.failed
}

/** Returns false if there is no cluster, lab or daemon to query. */
async function hasTarget(options: VersionOptions): Promise<boolean> {
  if (options.socket !== undefined || options.address !== undefined || findDefaultKubeconfig() !== undefined)
    return true
  const { lab, kubeconfig, context } = await selectCluster(options)
  return (lab ?? kubeconfig ?? context) !== undefined
}

/** Reads the daemons' versions. Errors are collected, so that the client's version is still printed. */
async function listRunningVersions(options: VersionOptions, errors: string[]): Promise<readonly RunningVersion[]> {
  try {
    return await withDaemons(options, async ({ daemons, missing }) => {
      errors.push(...missing)
      const all = await Promise.all(daemons.map((daemon) => fetchVersion(daemon, errors)))
      const groups = Map.groupBy(all.flat(), ({ component, version }) => `${component} ${version}`)
      return [...groups.values()].flatMap((group) => {
        const [first] = group
        return first === undefined ? [] : [{ ...first, locations: group.flatMap(({ locations }) => locations) }]
      })
    })
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    errors.push(thrown.message)
    return []
  }
}

async function fetchVersion({ name, component, at }: Daemon, errors: string[]): Promise<readonly RunningVersion[]> {
  try {
    const { version = "unknown", tree } = await fetchRootActors(at)
    const own = tree.children.find(({ kind }) => kind === "controller" || kind === "speaker")
    const kind = component ?? own?.kind ?? "daemon"
    return [{ component: kind, version, locations: name === "" ? [] : [name] }]
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    errors.push(thrown.message)
    return []
  }
}
