import { existsSync } from "node:fs"
import { homedir } from "node:os"
import path from "node:path"

const serviceAccount = "/var/run/secrets/kubernetes.io/serviceaccount/token"

export const getHomeKubeconfigPath = (): string => path.join(homedir(), ".kube", "config")

/** Returns true if this process has a Pod's ServiceAccount. Tests can set `filesystemRoot`. */
export const isInPod = (filesystemRoot = ""): boolean =>
  Boolean(process.env["KUBERNETES_SERVICE_HOST"]) && existsSync(`${filesystemRoot}${serviceAccount}`)

/**
 * Finds the cluster configuration that kubectl uses by default. Returns the first of these that applies:
 * 1. The files listed in `$KUBECONFIG`, or without that variable, `~/.kube/config`. Missing files are ignored.
 * 2. The string `"in-cluster"`, if this process runs in a Pod.
 * 3. The first file of `$KUBECONFIG`, so that an error can name it.
 */
export function findDefaultKubeconfig(filesystemRoot = ""): readonly string[] | "in-cluster" | undefined {
  const named = (process.env["KUBECONFIG"] ?? "").split(path.delimiter).filter((file) => file !== "")
  const present = (named.length > 0 ? named : [getHomeKubeconfigPath()]).filter((file) => existsSync(file))
  if (present.length > 0) return present
  if (isInPod(filesystemRoot)) return "in-cluster"
  return named.length > 0 ? named.slice(0, 1) : undefined
}

/** Returns the text that identifies these kubeconfig files in an error message. */
export const describeKubeconfig = (files: readonly string[]): string => `kubeconfig ${files.join(path.delimiter)}`
