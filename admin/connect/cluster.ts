import { existsSync, readFileSync } from "node:fs"
import { apiSocket, isLabName, isLabRootTrusted, labDirectory, labOfKubeconfig, runningLabs } from "./local-labs.ts"
import type { Cluster } from "../../kubernetes/client/cluster.ts"
import { findDefaultConfig } from "../../kubernetes/client/default-config.ts"
import { UserError } from "../../common/user-error.ts"

/** How a person names a cluster, for every command the same. */
export interface ClusterOptions {
  readonly kubeconfig?: string
  readonly context?: string
  /** Name of a lab on this machine. */
  readonly lab?: string
}

/** The cluster that is meant. Without a kubeconfig: the one that is found in the usual places, if any. */
export interface Place {
  readonly lab?: string
  readonly kubeconfig?: string
  readonly context?: string
}

/**
 * The cluster that kubectl would take, or the lab that is named. Where kubectl has none: the lab that runs here, when it
 * is the only one. What is not unique is refused.
 */
export async function placeOf({ kubeconfig, context, lab }: ClusterOptions): Promise<Place> {
  // An unset shell variable must not select the default cluster.
  for (const [flag, value] of Object.entries({ kubeconfig, context, lab }))
    if (value === "") throw new UserError(`--${flag} needs a value.`)
  if (lab !== undefined) {
    if (kubeconfig !== undefined || context !== undefined)
      throw new UserError("--lab beside --kubeconfig or --context: give one of them")
    const place = placeOfLab(lab)
    if (isLabName(lab) && isLabRootTrusted() && existsSync(place.kubeconfig))
      return place.lab === undefined ? place : { ...place, context: labContext }
    const running = runningLabs()
    const others = running.length === 0 ? "none runs" : `there is ${running.join(", ")}`
    throw new UserError(`--lab ${lab}: no lab of that name runs on this machine; ${others}`)
  }
  const usual = kubeconfig === undefined ? findDefaultConfig() : [kubeconfig]
  if (usual === undefined && context === undefined) {
    const running = runningLabs()
    if (running.length > 1) throw new UserError(`which lab? Name one with --lab: ${running.join(", ")}`)
    return running[0] === undefined ? {} : placeOfLab(running[0])
  }
  const [file, ...others] = usual === "pod" || usual === undefined ? [] : usual
  const owner = file === undefined || others.length > 0 ? undefined : labOfKubeconfig(file)
  const isLab = file !== undefined && owner !== undefined && (context ?? currentContextOf(file)) === labContext
  return {
    ...(isLab && placeOfLab(owner)),
    ...(kubeconfig !== undefined && { kubeconfig }),
    ...(context !== undefined && { context }),
  }
}

/** The context that a lab writes into its kubeconfig. Tools such as `kind create cluster` add theirs, and switch to it. */
const labContext = "lab"

function currentContextOf(file: string): string | undefined {
  try {
    return /current-context"?:\s*"?([^",\s]*)/.exec(readFileSync(file, "utf8"))?.[1] ?? labContext
  } catch {
    return undefined
  }
}

/** A real cluster on this machine lies in such a directory, too. Its daemons are in Pods, and no lab's. */
function placeOfLab(name: string) {
  const directory = labDirectory(name)
  const kubeconfig = `${directory}/kubeconfig`
  return existsSync(apiSocket({ directory })) ? { lab: name, kubeconfig } : { kubeconfig }
}

/** Runs `use` with a connection to that cluster. A UserError says why there is none. */
export async function withCluster<T>(options: ClusterOptions, use: (cluster: Cluster) => Promise<T>): Promise<T> {
  const { kubeconfig, context } = await placeOf(options)
  // Loaded late: it is what takes longest to load, and files need none of it.
  const { loadCluster } = await import("../../kubernetes/client/load.ts")
  const cluster = await loadCluster({ ...(kubeconfig !== undefined && { kubeconfig }), ...(context && { context }) })
  if (!cluster.ok) throw new UserError(cluster.error)
  try {
    return await use(cluster.value)
  } finally {
    await cluster.value.close()
  }
}
