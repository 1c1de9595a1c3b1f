import { KubeConfig } from "@kubernetes/client-node"
import { readFileSync } from "node:fs"
import type { RequestOptions } from "node:https"
import path from "node:path"
import { LineCounter, parseDocument } from "yaml"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import { describeAuthFailure } from "./authentication.ts"
import type { Credentials } from "./http.ts"
import { describeKubeconfig } from "./default-config.ts"
import type { ClusterLogin, PodPort } from "./login.ts"
import { forwardPort } from "./port-forward.ts"
import type { Time } from "./time.ts"
import { findProxyInEnvironment } from "./proxy.ts"

/** Loads the API server's URL and credentials from kubeconfig files, merged as kubectl does. `contextName` selects a context. */
export function loadKubeconfigLogin(
  files: readonly string[],
  contextName: string | undefined,
): Result<ClusterLogin, string> {
  const found = readConfigs(files)
  if (!found.ok) return found
  const config = found.value
  const chosen = chooseContext(config, contextName, describeKubeconfig(files))
  if (!chosen.ok) return chosen
  config.clusters = config.clusters.map((cluster) => {
    const proxyUrl = cluster.proxyUrl || findProxyInEnvironment(cluster.server)
    return proxyUrl === undefined ? cluster : { ...cluster, proxyUrl }
  })
  const context = config.getCurrentContext()
  return ok({
    server: (config.getCurrentCluster()?.server ?? "").replace(/\/+$/, ""),
    context,
    namespace: config.getContextObject(context)?.namespace,
    loadCredentials: () => loadCredentials(config),
    describeFailure: (thrown) => describeAuthFailure(config, thrown),
    forward: (time, podPort) => forwardPort(config, time, podPort),
  })
}

/** Opens a port-forward connection, and authenticates with the ServiceAccount of the Pod in which this process runs. */
export function forwardFromPod(
  filesystemRoot: string,
  clock: Time,
  podPort: PodPort,
): ReturnType<ClusterLogin["forward"]> {
  const config = new KubeConfig()
  config.loadFromCluster(filesystemRoot)
  return forwardPort(config, clock, podPort)
}

async function loadCredentials(config: KubeConfig): Promise<Credentials> {
  const options: RequestOptions = {}
  await config.applyToHTTPSOptions(options)
  const { ca, cert, key, rejectUnauthorized, servername, auth, agent } = options
  const headers: Record<string, string> = {}
  for (const [name, value] of Object.entries(options.headers ?? {})) headers[name] = String(value)
  if (auth) headers["Authorization"] = `Basic ${Buffer.from(auth).toString("base64")}`
  const set = Object.entries({ ca, cert, key, rejectUnauthorized, servername }).filter(
    ([, value]) => value !== undefined && value !== null,
  )
  const isProxied = config.getCurrentCluster()?.proxyUrl !== undefined && typeof agent === "object"
  return omitUndefined({ headers, tls: Object.fromEntries(set), proxy: isProxied ? agent : undefined })
}

/** Reads and merges kubeconfig files. As in kubectl, if several files define the same name, the first file wins. */
function readConfigs(files: readonly string[]): Result<KubeConfig, string> {
  const merged = new KubeConfig()
  const selectNew = <T extends { readonly name: string }>(have: readonly T[], more: readonly T[]) =>
    more.filter(({ name }) => have.every((entry) => entry.name !== name))
  for (const file of files) {
    const read = readConfig(file)
    if (!read.ok) return read
    const { clusters, users, contexts, currentContext } = read.value
    merged.loadFromOptions({
      clusters: [...merged.clusters, ...selectNew(merged.clusters, clusters)],
      users: [...merged.users, ...selectNew(merged.users, users)],
      contexts: [...merged.contexts, ...selectNew(merged.contexts, contexts)],
      currentContext: merged.currentContext || currentContext,
    })
  }
  return ok(merged)
}

function readConfig(file: string): Result<KubeConfig, string> {
  let text: string
  try {
    text = readFileSync(file, "utf8")
  } catch (thrown) {
    const code = thrown instanceof Error && "code" in thrown ? String(thrown.code) : "unknown error"
    if (code === "ENOENT") return err(`kubeconfig ${file} does not exist`)
    if (code === "EISDIR") return err(`kubeconfig ${file} is a directory`)
    return err(`kubeconfig ${file} cannot be read (${code})`)
  }
  const lines = new LineCounter()
  // Parse errors must not quote the kubeconfig, because it contains credentials.
  const document = parseDocument(text, { prettyErrors: false, lineCounter: lines })
  const [syntaxError] = document.errors
  if (syntaxError) return err(`kubeconfig ${file} is not YAML: line ${lines.linePos(syntaxError.pos[0]).line}`)
  const value: unknown = document.toJS()
  if (typeof value !== "object" || value === null || !("clusters" in value))
    return err(`kubeconfig ${file} names no clusters`)
  try {
    const config = new KubeConfig()
    config.loadFromString(text)
    config.makePathsAbsolute(path.dirname(file))
    return ok(config)
  } catch (thrown) {
    // Hide YAML syntax errors, because they quote the kubeconfig, which contains secrets. Other errors only name a field.
    const reason = thrown instanceof Error && thrown.name !== "YAMLException" ? thrown.message : "cannot be understood"
    return err(`kubeconfig ${file}: ${reason}`)
  }
}

function chooseContext(config: KubeConfig, contextName: string | undefined, from: string): Result<undefined, string> {
  const names = config.contexts.map(({ name }) => name).join(", ") || "none"
  const name = contextName ?? config.currentContext
  if (!name) return err(`${from} has no current context (available: ${names})`)
  const context = config.getContextObject(name)
  if (context === null) return err(`${from} has no context "${name}" (available: ${names})`)
  config.setCurrentContext(name)
  const cluster = config.getCurrentCluster()
  if (cluster === null) return err(`${from} has no cluster "${context.cluster}", which context "${name}" refers to`)
  if (config.getCurrentUser() === null)
    return err(`${from} has no user "${context.user}", which context "${name}" refers to`)
  if (!URL.canParse(cluster.server))
    return err(`${from} has an invalid server URL "${cluster.server}" for cluster "${cluster.name}"`)
  // The Kubernetes client library rejects an `http:` URL unless `skipTLSVerify` is set.
  if (cluster.server.startsWith("http:")) Object.assign(cluster, { skipTLSVerify: true })
  return ok(undefined)
}
