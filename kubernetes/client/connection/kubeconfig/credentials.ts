import { execFile } from "node:child_process"
import { readFileSync } from "node:fs"
import path from "node:path"
import { promisify } from "node:util"
import { asString, getObjectAt, type JsonObject, parseJson } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { UserError } from "../../../../common/user-error.ts"
import type { ClientTls } from "../exchange.ts"
import type { Credentials } from "../http.ts"
import { hasStaticCredentials } from "./fields.ts"
import { readKubeconfig, type Selection } from "./files.ts"
import { getPluginCredentials } from "./plugin.ts"

/**
 * Reads the credentials of the selected user, with kubectl's precedence.
 * @throws {Error} if a file cannot be read, or a {@link UserError} if a login fails.
 */
export async function readCredentials(selection: Selection, files: readonly string[]): Promise<Credentials> {
  const tls = readTls(selection)
  if ("exec" in selection.user.fields && !hasStaticCredentials(selection.user)) {
    const plugin = await getPluginCredentials(selection, tls.ca)
    return { headers: plugin.headers, tls: { ...tls, ...plugin.tls } }
  }
  const authorization = await readAuthorization(selection, files)
  return { headers: authorization === undefined ? {} : { Authorization: authorization }, tls }
}

const readTls = ({ cluster, user }: Selection): ClientTls =>
  omitUndefined({
    ca: readPem(cluster.fields, "certificate-authority"),
    cert: readPem(user.fields, "client-certificate"),
    key: readPem(user.fields, "client-key"),
    rejectUnauthorized: "insecure-skip-tls-verify" in cluster.fields ? false : undefined,
    servername: asString(cluster.fields["tls-server-name"]) || undefined,
  })

function readPem(fields: JsonObject, field: string): Buffer | undefined {
  if (field in fields) return readFileSync(asString(fields[field]))
  return `${field}-data` in fields ? Buffer.from(asString(fields[`${field}-data`]), "base64") : undefined
}

async function readAuthorization(selection: Selection, files: readonly string[]): Promise<string | undefined> {
  const { fields } = selection.user
  if ("tokenFile" in fields) return `Bearer ${readTokenFile(fields)}`
  if ("token" in fields) return `Bearer ${asString(fields["token"])}`
  if ("username" in fields)
    return `Basic ${Buffer.from(`${asString(fields["username"])}:${asString(fields["password"])}`).toString("base64")}`
  return "auth-provider" in fields ? `Bearer ${await readIdToken(selection, files)}` : undefined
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

/** Leaves the renewal to kubectl, which saves the new refresh token. To spend it without saving would lock kubectl out. */
async function readIdToken(selection: Selection, files: readonly string[]): Promise<string> {
  const { name } = selection.user
  const readSaved = () => {
    const config = readKubeconfig(files)
    const user = config.ok ? config.value.users.find((entry) => entry.name === name) : undefined
    const idToken = asString(getObjectAt(user?.fields, "auth-provider", "config")["id-token"])
    const claims = getObjectAt(parseJson(Buffer.from(idToken.split(".")[1] ?? "", "base64url").toString()))
    return Number(claims["exp"]) * 1000 > Date.now() ? idToken : undefined
  }
  const saved = readSaved()
  if (saved !== undefined) return saved
  const args = [`--context=${selection.context.name}`, "get", "--raw=/version"]
  const env = { ...process.env, KUBECONFIG: files.join(path.delimiter) }
  await (oidcRenewal ??= promisify(execFile)("kubectl", args, { env, timeout: 30_000 })
    .catch(() => undefined)
    .finally(() => (oidcRenewal = undefined)))
  const renewed = readSaved()
  if (renewed !== undefined) return renewed
  throw new UserError(
    `the id-token of user "${name}" has expired, and only kubectl can renew it. Run: kubectl ${args.join(" ")}`,
  )
}
