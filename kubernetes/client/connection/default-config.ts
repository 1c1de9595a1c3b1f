import { existsSync } from "node:fs"
import { homedir } from "node:os"
import path from "node:path"

const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount/token"

export const getHomeKubeconfigPath = (): string => path.join(homedir(), ".kube", "config")

/**
 * Finds the default cluster configuration. Tests can set `filesystemRoot`. Returns the first of these that applies:
 * 1. The files listed in `$KUBECONFIG`.
 * 2. The string `"in-cluster"`, if this process runs in a Pod.
 * 3. `~/.kube/config`, if it exists.
 */
export function findDefaultKubeconfig(filesystemRoot = ""): readonly string[] | "in-cluster" | undefined {
  const named = (process.env["KUBECONFIG"] ?? "").split(path.delimiter).filter((file) => file !== "")
  if (named.length > 0) {
    // Missing files are ignored, unless all are missing.
    const present = named.filter((file) => existsSync(file))
    return present.length > 0 ? present : named.slice(0, 1)
  }
  if (process.env["KUBERNETES_SERVICE_HOST"] !== undefined && existsSync(`${filesystemRoot}${serviceAccount}`))
    return "in-cluster"
  return existsSync(getHomeKubeconfigPath()) ? [getHomeKubeconfigPath()] : undefined
}

/** Returns the text that identifies these kubeconfig files in an error message. */
export const describeKubeconfig = (files: readonly string[]): string => `kubeconfig ${files.join(path.delimiter)}`
