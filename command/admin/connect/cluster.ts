import { existsSync, readFileSync } from "node:fs"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import {
  getApiSocketPath,
  isLabName,
  isLabRootTrusted,
  getLabDirectory,
  findLabByKubeconfig,
  listRunningLabs,
} from "./local-labs.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { findDefaultKubeconfig } from "../../../kubernetes/client/connection/default-config.ts"
import { UserError } from "../../../common/user-error.ts"

/** The flags that select a cluster. */
export interface ClusterOptions {
  readonly kubeconfig?: string
  readonly context?: string
  /** The name of a lab, a local test environment that `troupe lab` runs on this machine. */
  readonly lab?: string
}

/** The cluster that a command connects to. If `kubeconfig` is absent, kubectl's default kubeconfig is used. */
export type ClusterSelection = ClusterOptions

/**
 * Selects the cluster to connect to: a local test lab (`troupe lab`), or the cluster that kubectl would use.
 * @throws {UserError} if the flags conflict, or the test lab is missing or ambiguous.
 */
export async function selectCluster({ kubeconfig, context, lab }: ClusterOptions): Promise<ClusterSelection> {
  // Reject an empty value, as from `--context "$UNSET"`. It would otherwise select the default cluster.
  for (const [flag, value] of Object.entries({ kubeconfig, context, lab }))
    if (value === "") throw new UserError(`--${flag} needs a value.`)

  if (lab !== undefined) {
    if (kubeconfig !== undefined || context !== undefined)
      throw new UserError("--lab cannot be combined with --kubeconfig or --context.")
    const selection = selectLab(lab)
    if (isLabName(lab) && isLabRootTrusted() && existsSync(selection.kubeconfig))
      return selection.lab === undefined ? selection : { ...selection, context: labContext }
    const running = listRunningLabs()
    const others = running.length === 0 ? "No test lab is running." : `Available: ${running.join(", ")}.`
    throw new UserError(`--lab ${lab}: lab not found. ${others}`)
  }

  const files = kubeconfig === undefined ? findDefaultKubeconfig() : [kubeconfig]
  // Without a kubeconfig, use the test lab that is running on this machine.
  if (files === undefined && context === undefined) {
    const running = listRunningLabs()
    if (running.length > 1)
      throw new UserError(
        `Several test labs (local clusters started by troupe lab) are running. Select one with --lab: ${running.join(", ")}`,
      )
    return running[0] === undefined ? {} : selectLab(running[0])
  }

  const owner = typeof files === "object" ? findOwningLab(files, context) : undefined
  const given = omitUndefined<ClusterSelection>({ kubeconfig, context })
  return owner === undefined ? given : { ...selectLab(owner), ...given }
}

/** Returns the name of the lab whose own kubeconfig and context are selected. */
function findOwningLab([file, ...others]: readonly string[], context: string | undefined): string | undefined {
  if (file === undefined || others.length > 0) return undefined
  const owner = findLabByKubeconfig(file)
  return owner !== undefined && (context ?? readCurrentContext(file)) === labContext ? owner : undefined
}

/** The context that `troupe lab` writes to its kubeconfig. Tools such as `kind` may add other contexts and switch to them. */
const labContext = "lab"

function readCurrentContext(file: string): string | undefined {
  try {
    return /current-context"?:\s*"?([^",\s]*)/.exec(readFileSync(file, "utf8"))?.[1] ?? labContext
  } catch {
    return undefined
  }
}

/** Returns the connection settings for the local test cluster `name`. */
function selectLab(name: string) {
  const directory = getLabDirectory(name)
  const kubeconfig = `${directory}/kubeconfig`
  // Only `troupe lab` creates an API server socket. Treat any other local cluster as an ordinary Kubernetes cluster.
  return existsSync(getApiSocketPath({ directory })) ? { lab: name, kubeconfig } : { kubeconfig }
}

/**
 * Runs `use` with a client for the selected cluster.
 * @throws {UserError} if the kubeconfig or the credentials cannot be loaded.
 */
export async function withCluster<T>(options: ClusterOptions, use: (cluster: ApiClient) => Promise<T>): Promise<T> {
  const { kubeconfig, context } = await selectCluster(options)
  // Imported lazily, since commands that read only files do not need it.
  const { loadApiClient } = await import("../../../kubernetes/client/connection/load.ts")
  const cluster = await loadApiClient(omitUndefined({ kubeconfig, context, isCommand: true }))
  if (!cluster.ok) throw new UserError(cluster.error)
  try {
    return await use(cluster.value)
  } finally {
    await cluster.value.close()
  }
}
