import { UserError } from "../../../common/user-error.ts"
import { findDefaultKubeconfig } from "../../../kubernetes/client/connection/default-config.ts"
import { selectCluster } from "../../admin/connect/cluster.ts"
import { type Daemon, type DaemonOptions, withDaemons } from "../../admin/connect/daemons.ts"
import { fetchRootActors } from "../../admin/connect/debug-client.ts"

export interface RunningVersion {
  readonly component: string
  readonly version: string
  readonly commit?: string | undefined
  /** The node names of the speakers, or the Pod names of the controllers, that run this build. */
  readonly locations: readonly string[]
}

/** Reads the daemons' versions. Errors are collected, so that the client's version is still printed. */
export async function listVersions(options: DaemonOptions, errors: string[]): Promise<readonly RunningVersion[]> {
  try {
    if (!(await hasTarget(options))) return []
    return await withDaemons(options, async ({ daemons, missing }) => {
      errors.push(...missing)
      const all = await Promise.all(daemons.map((daemon) => fetchVersion(daemon, errors)))
      const groups = Map.groupBy(all.flat(), ({ component, version, commit }) => `${component} ${version} ${commit}`)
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

/** Returns false if there is no cluster, lab or daemon to query. */
async function hasTarget(options: DaemonOptions): Promise<boolean> {
  if (options.socket !== undefined || options.address !== undefined || findDefaultKubeconfig() !== undefined)
    return true
  const { lab, kubeconfig, context } = await selectCluster(options)
  return (lab ?? kubeconfig ?? context) !== undefined
}

async function fetchVersion({ name, component, at }: Daemon, errors: string[]): Promise<readonly RunningVersion[]> {
  try {
    const { version = "unknown", commit, tree } = await fetchRootActors(at)
    const own = tree.children.find(({ kind }) => kind === "controller" || kind === "speaker")
    const kind = component ?? own?.kind ?? "daemon"
    return [{ component: kind, version, commit, locations: name === "" ? [] : [name] }]
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    errors.push(thrown.message)
    return []
  }
}
