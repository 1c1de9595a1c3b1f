import pkg from "../../package.json" with { type: "json" }
import { UserError } from "../../common/user-error.ts"
import { actorTree } from "../../admin/connect/debug-client.ts"
import { exitCode } from "../../common/exit-code.ts"
import { complain, print } from "../../common/output.ts"
import { placeOf } from "../../admin/connect/cluster.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import type { Output } from "../connect-options.ts"
import { table } from "../../admin/status/table.ts"
import { findDefaultConfig } from "../../kubernetes/client/default-config.ts"
import { isStructured, printStructured } from "../output.ts"

export interface VersionOptions extends DaemonOptions {
  readonly client?: boolean
  readonly output: Output
}

interface Running {
  readonly component: string
  readonly version: string
  /** Nodes of speakers, Pods of controllers. */
  readonly where: readonly string[]
}

/** Gives the exit code. */
export async function versionCommand(options: VersionOptions): Promise<number> {
  const silent: string[] = []
  const daemons = options.client !== true && (await isSomebodyThere(options)) ? await running(options, silent) : []
  if (isStructured(options.output))
    printStructured(options.output, { troupe: pkg.version, node: process.version, daemons })
  else
    print(
      table([
        ["troupe", pkg.version],
        ...daemons.map(({ component, version, where }) => [component, version, where.join(", ")]),
      ]),
    )
  for (const one of silent) complain(`troupe: ${one}`)
  if (silent.length > 0) return exitCode.unknown
  return daemons.every(({ version }) => version === pkg.version) ? exitCode.fine : exitCode.wrong
}

/** On a machine without a cluster the version is no reason to complain. */
async function isSomebodyThere(options: VersionOptions): Promise<boolean> {
  if (options.socket !== undefined || options.address !== undefined || findDefaultConfig() !== undefined) return true
  const { lab, kubeconfig, context } = await placeOf(options)
  return (lab ?? kubeconfig ?? context) !== undefined
}

/** Before an installation there is nobody to ask: the command still tells its own version. */
async function running(options: VersionOptions, silent: string[]): Promise<readonly Running[]> {
  try {
    return await withDaemons(options, async ({ daemons, missing }) => {
      silent.push(...missing)
      const all = await Promise.all(daemons.map((daemon) => versionOf(daemon, silent)))
      const groups = Map.groupBy(all.flat(), ({ component, version }) => `${component} ${version}`)
      return [...groups.values()].flatMap((group) => {
        const [first] = group
        return first === undefined ? [] : [{ ...first, where: group.flatMap(({ where }) => where) }]
      })
    })
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    silent.push(thrown.message)
    return []
  }
}

async function versionOf({ name, component, at }: Daemon, silent: string[]): Promise<readonly Running[]> {
  try {
    const { version = "unknown", tree } = await actorTree(at)
    const own = tree.children.find(({ kind }) => kind === "controller" || kind === "speaker")
    const kind = component ?? own?.kind ?? "daemon"
    return [{ component: kind, version, where: name === "" ? [] : [name] }]
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    silent.push(thrown.message)
    return []
  }
}
