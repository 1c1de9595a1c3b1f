import { unescape } from "node:querystring"
import { asArray, asString, getObjectAt } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../../../common/result.ts"
import { UserError } from "../../../../common/user-error.ts"
import { describeKubeconfig } from "../default-config.ts"
import type { Credentials } from "../http.ts"
import type { ClusterLogin } from "../login.ts"
import { findProxyInEnvironment } from "../proxy.ts"
import type * as credentials from "./credentials.ts"
import { hasStaticCredentials, normalizeSelection } from "./fields.ts"
import { type Kubeconfig, type Selection, selectContext } from "./files.ts"
import { expirePluginCredentials } from "./plugin.ts"

let credentialsModule: Promise<typeof credentials> | undefined

/** Returns the login of a context, by default the current one. An error names the entry and the field. */
export function loadKubeconfigLogin(
  config: Kubeconfig,
  contextName: string | undefined,
  needsCredentials: boolean,
): Result<ClusterLogin, string> {
  const from = describeKubeconfig(config.files)
  const selected = selectContext(config, contextName)
  if (!selected.ok) return selected
  const normalized = normalizeSelection(selected.value)
  if (!normalized.ok) return err(`${from}: ${normalized.error}`)
  const selection = normalized.value
  const { context, cluster, user } = selection

  const written = asString(cluster.fields["server"])
  const url = URL.parse(written.includes("://") ? written : `http://${written}`)
  if (url === null || !/^https?:$/.test(url.protocol))
    return err(`${from} has an invalid server URL "${written}" for cluster "${cluster.name}"`)
  const { protocol } = url
  const server = `${url.origin}${url.pathname}`.replace(/\/+$/, "")
  const canLogIn = hasStaticCredentials(user) || "exec" in user.fields || "auth-provider" in user.fields
  // kubectl would ask for a password here.
  if (needsCredentials && protocol === "https:" && !canLogIn)
    return err(`${from} has no credentials for user "${user.name}", which context "${context.name}" refers to`)

  const proxy = asString(cluster.fields["proxy-url"]) || findProxyInEnvironment(server)
  return ok({
    server,
    context: context.name,
    namespace: asString(context.fields["namespace"]) || undefined,
    async loadCredentials() {
      // A static import merges two large files of the bundle, and a speaker then starts with up to 2 MiB more.
      const { readCredentials } = await (credentialsModule ??= import("./credentials.ts"))
      // As in kubectl, credentials never travel without TLS.
      const { headers, tls }: Credentials =
        protocol === "http:" ? { headers: {}, tls: {} } : await readCredentials(selection, config.files)
      // HTTP/2 can drop such a header, and the request is then anonymous.
      if (/[\r\n]/.test(String(headers["Authorization"])))
        throw new UserError(`the token of user "${user.name}" contains a line break`)
      return omitUndefined({ headers: { ...headers, ...buildHeaders(selection, url) }, tls, proxy })
    },
    ...("exec" in user.fields && { expireCredentials: expirePluginCredentials }),
    describeFailure(thrown) {
      if (thrown instanceof UserError) return thrown.message
      // Other messages could quote a credential.
      const { code, path } = thrown as NodeJS.ErrnoException
      return path === undefined
        ? `the credentials of user "${user.name}" cannot be loaded (${code ?? "invalid content"})`
        : `${path} is referenced in the kubeconfig but cannot be read (${code})`
    },
  })
}

/** Returns the headers for impersonation, `disable-compression` and a password in the URL, which outranks a token. */
function buildHeaders({ cluster, user: { fields } }: Selection, { username, password }: URL): Credentials["headers"] {
  const extra = Object.entries(getObjectAt(fields, "as-user-extra")).map(
    ([key, values]) =>
      [`Extra-${encodeURIComponent(key).replaceAll("(", "%28").replaceAll(")", "%29")}`, values] as const,
  )
  const parts = [["User", fields["as"]], ["Uid", fields["as-uid"]], ["Group", fields["as-groups"]], ...extra] as const
  const headers: Record<string, string | string[]> = {}
  for (const [part, value] of parts)
    if (value !== undefined) headers[`Impersonate-${part}`] = asArray([value].flat()).map(toHeaderValue)
  if ("disable-compression" in cluster.fields) headers["Accept-Encoding"] = "identity"
  if (username !== "")
    headers["Authorization"] = `Basic ${Buffer.from(unescape(`${username}:${password}`)).toString("base64")}`
  return headers
}

/** Node sends each character as one byte, and the API server expects UTF-8. */
const toHeaderValue = (text: unknown): string => Buffer.from(asString(text)).toString("latin1")
