import { readFileSync } from "node:fs"
import { isIPv6 } from "node:net"
import type { ClusterLogin } from "./login.ts"
import { findProxyInEnvironment } from "./proxy.ts"

const directory = "/var/run/secrets/kubernetes.io/serviceaccount"

/**
 * Returns the API server's URL and the Pod's credentials. The token is read for each request, because it rotates. `root` is a
 * path prefix for the ServiceAccount files, which tests use.
 */
export function loadServiceAccountLogin(environment: NodeJS.ProcessEnv, root: string): ClusterLogin {
  const { KUBERNETES_SERVICE_HOST: host = "", KUBERNETES_SERVICE_PORT: port = "443" } = environment
  const read = (name: string) => readFileSync(`${root}${directory}/${name}`, "utf8")
  const server = `https://${isIPv6(host) ? `[${host}]` : host}:${port}`
  const proxy = findProxyInEnvironment(server, environment)
  return {
    server,
    context: "this Pod's cluster",
    namespace: readOptionalFile(`${root}${directory}/namespace`),
    loadCredentials: async () => ({
      headers: { Authorization: `Bearer ${read("token").trim()}` },
      tls: { ca: read("ca.crt") },
      ...(proxy && { proxy }),
    }),
    describeFailure(thrown) {
      const { code, path } = thrown as { readonly code?: string; readonly path?: string }
      return `${path ?? directory} cannot be read (${code ?? "unknown error"})`
    },
  }
}

/** Returns the ServiceAccount token of this Pod, or undefined outside a Pod. */
export const readPodToken = (): string | undefined => readOptionalFile(`${directory}/token`)

function readOptionalFile(file: string): string | undefined {
  try {
    return readFileSync(file, "utf8").trim()
  } catch {
    return undefined
  }
}
