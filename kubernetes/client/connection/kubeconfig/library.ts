import { KubeConfig } from "@kubernetes/client-node"
import { execFile } from "node:child_process"
import { readFileSync } from "node:fs"
import type { RequestOptions } from "node:https"
import path from "node:path"
import { promisify } from "node:util"
import { asString, getObjectAt, type JsonObject } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { UserError } from "../../../../common/user-error.ts"
import type { ClientTls } from "../exchange.ts"
import type { Credentials } from "../http.ts"
import { hasStaticCredentials } from "./fields.ts"
import { readKubeconfig, type Selection } from "./files.ts"
import { getPluginCredentials } from "./plugin.ts"

/**
 * Loads credentials with the Kubernetes client library, and adds what it lacks: `tokenFile`, a plugin that can talk to the
 * user, and an OIDC token whose renewal is saved.
 * @throws {Error} if a file cannot be read, or a {@link UserError} if a login fails.
 */
export async function loadLibraryCredentials(selection: Selection, files: readonly string[]): Promise<Credentials> {
  const { fields } = selection.user
  const loaded = await applyLibrary(selection)
  const withToken = (token: string) => ({ ...loaded, headers: { Authorization: `Bearer ${token}` } })
  if ("tokenFile" in fields) return withToken(readTokenFile(fields))
  if ("exec" in fields && !hasStaticCredentials(selection.user)) {
    const { headers, tls } = await getPluginCredentials(selection, loaded.tls.ca)
    return { headers, tls: { ...loaded.tls, ...tls } }
  }
  if ("auth-provider" in fields && !("Authorization" in loaded.headers)) return loadOidcCredentials(selection, files)
  return loaded
}

async function applyLibrary({ cluster, user }: Selection, idToken = ""): Promise<Credentials> {
  const authProvider = idToken === "" ? undefined : { name: "oidc", config: { "id-token": idToken } }
  const config = new KubeConfig()
  config.loadFromString(
    JSON.stringify({
      "current-context": "selected",
      contexts: [{ name: "selected", context: { cluster: "selected", user: "selected" } }],
      clusters: [{ name: "selected", cluster: { ...cluster.fields, "proxy-url": undefined } }],
      users: [
        { name: "selected", user: { password: "", ...user.fields, exec: undefined, "auth-provider": authProvider } },
      ],
    }),
  )
  const options: RequestOptions = {}
  await config.applyToHTTPSOptions(options)
  const { ca, cert, key, rejectUnauthorized, servername, auth } = options
  const { Authorization: bearer } = getObjectAt(options.headers)
  const authorization = auth ? `Basic ${Buffer.from(auth).toString("base64")}` : asString(bearer)
  return {
    headers: authorization === "" ? {} : { Authorization: authorization },
    tls: omitUndefined<RequestOptions>({ ca, cert, key, rejectUnauthorized, servername }) as ClientTls,
  }
}

/** As in kubectl, the file outranks `token` while it can be read. */
function readTokenFile(fields: JsonObject): string {
  const file = asString(fields["tokenFile"])
  try {
    const token = readFileSync(file, "utf8").trim()
    if (token === "") throw new UserError(`the tokenFile ${file} is empty`)
    return token
  } catch (thrown) {
    if ("token" in fields) return asString(fields["token"])
    throw thrown
  }
}

let oidcRenewal: Promise<unknown> | undefined

/** Leaves the renewal to kubectl. The library would spend the refresh token without saving the new one, and so lock kubectl out. */
async function loadOidcCredentials(selection: Selection, files: readonly string[]): Promise<Credentials> {
  const { name } = selection.user
  const loadSaved = async () => {
    const config = readKubeconfig(files)
    const user = config.ok ? config.value.users.find((entry) => entry.name === name) : undefined
    const idToken = asString(getObjectAt(user?.fields, "auth-provider", "config")["id-token"])
    const loaded = await applyLibrary(selection, idToken)
    return "Authorization" in loaded.headers ? loaded : undefined
  }
  const saved = await loadSaved()
  if (saved !== undefined) return saved
  const args = [`--context=${selection.context.name}`, "get", "--raw=/version"]
  const env = { ...process.env, KUBECONFIG: files.join(path.delimiter) }
  await (oidcRenewal ??= promisify(execFile)("kubectl", args, { env, timeout: 30_000 })
    .catch(() => undefined)
    .finally(() => (oidcRenewal = undefined)))
  const renewed = await loadSaved()
  if (renewed !== undefined) return renewed
  throw new UserError(
    `the id-token of user "${name}" has expired, and only kubectl can renew it. Run: kubectl ${args.join(" ")}`,
  )
}
