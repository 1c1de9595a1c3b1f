import { readFileSync } from "node:fs"
import path from "node:path"
import { parse } from "yaml"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { Credentials } from "./http.ts"
import { isObject, type JsonObject, getObjectAt, asString, asObjectArray } from "../../../common/json.ts"
import type { ClusterLogin } from "./login.ts"

const plainCluster = [
  "server",
  "certificate-authority",
  "certificate-authority-data",
  "insecure-skip-tls-verify",
  "tls-server-name",
]
const plainUser = ["client-certificate", "client-certificate-data", "client-key", "client-key-data", "token"]

/**
 * Loads a kubeconfig that uses a static token or client certificate, without importing the slow Kubernetes client library.
 * Returns undefined if the kubeconfig is invalid or needs other features. The caller then uses the library.
 */
export function loadPlainLogin(file: string, contextName: string | undefined): ClusterLogin | undefined {
  const config = readObject(file)
  const name = contextName ?? asString(config?.["current-context"])
  const context = findEntry(config, "contexts", "context", name)
  const cluster = findEntry(config, "clusters", "cluster", asString(context?.["cluster"]))
  const user = findEntry(config, "users", "user", asString(context?.["user"]))
  if (context === undefined || cluster === undefined || user === undefined) return undefined
  if (!hasOnly(cluster, plainCluster) || !hasOnly(user, plainUser)) return undefined
  const server = asString(cluster["server"]).replace(/\/+$/, "")
  if (!URL.canParse(server)) return undefined

  const directory = path.dirname(file)
  const readContent = (from: JsonObject, field: string): Buffer | undefined => {
    const named = asString(from[field])
    if (named !== "") return readFileSync(path.resolve(directory, named))
    const data = asString(from[`${field}-data`])
    return data === "" ? undefined : Buffer.from(data, "base64")
  }
  const read = (): Credentials => {
    const token = asString(user["token"])
    return {
      headers: token === "" ? {} : { Authorization: `Bearer ${token}` },
      tls: omitUndefined({
        ca: readContent(cluster, "certificate-authority"),
        cert: readContent(user, "client-certificate"),
        key: readContent(user, "client-key"),
        rejectUnauthorized: cluster["insecure-skip-tls-verify"] === true ? false : undefined,
        servername: asString(cluster["tls-server-name"]) || undefined,
      }),
    }
  }
  try {
    read()
  } catch {
    return undefined
  }
  return {
    server,
    context: name,
    namespace: asString(context["namespace"]) || undefined,
    loadCredentials: async () => read(),
    describeFailure(thrown) {
      const { code, path: at } = thrown as { readonly code?: string; readonly path?: string }
      return `${at ?? file} is referenced in the kubeconfig but cannot be read (${code ?? "unknown error"})`
    },
    async forward(time, at) {
      const { loadKubeconfigLogin } = await import("./kubeconfig.ts")
      const login = loadKubeconfigLogin([file], contextName)
      // This is unexpected, because the same kubeconfig was loaded successfully before.
      if (!login.ok) throw new Error(login.error)
      return login.value.forward(time, at)
    },
  }
}

function readObject(file: string): JsonObject | undefined {
  try {
    const value: unknown = parse(readFileSync(file, "utf8"))
    return isObject(value) ? value : undefined
  } catch {
    return undefined
  }
}

function findEntry(config: JsonObject | undefined, list: string, field: string, name: string): JsonObject | undefined {
  const entry = asObjectArray(config?.[list]).find((candidate) => candidate["name"] === name)
  return entry && getObjectAt(entry, field)
}

const hasOnly = (object: JsonObject, fields: readonly string[]): boolean =>
  Object.entries(object).every(([field, value]) => fields.includes(field) || value === null)
