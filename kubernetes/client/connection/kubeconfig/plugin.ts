// Credential plugins: https://kubernetes.io/docs/reference/access-authn-authz/authentication/#client-go-credential-plugins
import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import { existsSync } from "node:fs"
import path from "node:path"
import { isatty } from "node:tty"
import { asArray, asObjectArray, asString, getObjectAt, type JsonObject, parseJson } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { UserError } from "../../../../common/user-error.ts"
import type { ClientTls } from "../exchange.ts"
import type { Credentials } from "../http.ts"
import type { Entry, Selection } from "./files.ts"

const group = "client.authentication.k8s.io"
const maxOutputBytes = 1024 * 1024
/** The pause after a failure, or after credentials that the server refuses, so that a command prompts only once. */
const pauseMs = 30_000

interface Run {
  readonly key: string
  readonly credentials: Promise<Credentials>
  /** Infinite while the plugin runs, as is `expiresMs`. */
  endedMs: number
  expiresMs: number
}

/** The latest run in this process. It outlives the API clients, of which a command may open several. */
let latest: Run | undefined

/** Discards credentials that the server has refused, unless they are new. */
export function expirePluginCredentials(): void {
  if (latest !== undefined && Date.now() >= latest.endedMs + pauseMs) latest.expiresMs = 0
}

/**
 * Returns the credentials of the user's plugin. It runs again only when they have expired.
 * @throws {UserError} that names the plugin, and never quotes its output.
 */
export function getPluginCredentials({ cluster, user }: Selection, ca: ClientTls["ca"]): Promise<Credentials> {
  const key = JSON.stringify([cluster, user])
  if (latest?.key === key && Date.now() < latest.expiresMs) return latest.credentials
  const credentials = runPlugin(user, describeCluster(cluster.fields, ca)).then(
    (status) => {
      run.endedMs = Date.now()
      run.expiresMs = Date.parse(asString(status["expirationTimestamp"])) || Infinity
      return toCredentials(status)
    },
    (thrown: Error) => {
      run.endedMs = Date.now()
      run.expiresMs = run.endedMs + pauseMs
      const command = asString(getObjectAt(user.fields, "exec")["command"])
      throw new UserError(`the credential plugin "${command}" of user "${user.name}" ${thrown.message}`)
    },
  )
  const run = { key, credentials, endedMs: Infinity, expiresMs: Infinity }
  latest = run
  return credentials
}

/** Returns the status of the plugin's ExecCredential. An error's message continues a sentence about the plugin. */
async function runPlugin(user: Entry, cluster: JsonObject): Promise<JsonObject> {
  const exec = getObjectAt(user.fields, "exec")
  const { apiVersion } = exec
  if (apiVersion !== `${group}/v1` && apiVersion !== `${group}/v1beta1`)
    throw new Error(`needs the apiVersion ${group}/v1 or ${group}/v1beta1`)
  const interactive = isInteractive(exec["interactiveMode"] || (apiVersion === `${group}/v1beta1` && "IfAvailable"))
  const spec = exec["provideClusterInfo"] === true ? { interactive, cluster } : { interactive }
  const env = {
    ...process.env,
    ...Object.fromEntries(asObjectArray(exec["env"]).map(({ name, value }) => [asString(name), asString(value)])),
    KUBERNETES_EXEC_INFO: JSON.stringify({ kind: "ExecCredential", apiVersion, spec }),
  }
  const printed = getObjectAt(parseJson(await readOutput(exec, user.directory, env, interactive)))
  const status = getObjectAt(printed, "status")
  if (!status["token"] && !(status["clientCertificateData"] && status["clientKeyData"]))
    throw new Error("printed no ExecCredential")
  if ((printed["apiVersion"] ?? apiVersion) !== apiVersion)
    throw new Error(`did not print the apiVersion ${apiVersion}`)
  return status
}

function isInteractive(mode: unknown): boolean {
  // In raw mode, a screen such as `troupe top` reads the keys.
  const hasTerminal = isatty(0) && !process.stdin.isRaw
  if (mode === "Never") return false
  if (mode === "IfAvailable") return hasTerminal
  if (mode !== "Always") throw new Error("needs the interactiveMode Never, IfAvailable or Always")
  if (!hasTerminal) throw new Error("needs a terminal, because its interactiveMode is Always")
  return true
}

/** Runs the plugin without a time limit, because it may wait for a login. Its prompts and errors go to our standard error. */
async function readOutput(
  exec: JsonObject,
  directory: string,
  env: NodeJS.ProcessEnv,
  hasInput: boolean,
): Promise<string> {
  const command = asString(exec["command"])
  if (command === "") throw new Error("needs a command")
  const program = command.includes(path.sep) ? path.resolve(directory, command) : findInPath(command)
  const args = asArray(exec["args"]).map(String)

  let child: ChildProcess | undefined
  const stop = () => void child?.kill()
  process.once("exit", stop)

  let output = ""
  try {
    child = spawn(program, args, { env, stdio: [hasInput ? "inherit" : "ignore", "pipe", "inherit"] })
    // A child that could not start may lack its pipe, or have one that fails.
    child.stdout?.on("error", () => undefined)
    child.stdout?.setEncoding("utf8").on("data", (text: string) => {
      if (output.length < maxOutputBytes) output += text
    })
    await once(child, "close")
  } catch (thrown) {
    const { code } = thrown as NodeJS.ErrnoException
    const hint = asString(exec["installHint"]).trim()
    const problem = code === "ENOENT" ? "is not installed" : `cannot be run (${code})`
    throw new Error(hint === "" ? problem : `${problem}. ${hint}`, { cause: thrown })
  } finally {
    process.removeListener("exit", stop)
  }

  if (child.exitCode !== 0) throw new Error(`failed with ${child.signalCode ?? `exit code ${child.exitCode}`}`)
  return output
}

/** Node would search the plugin's PATH, which the kubeconfig can set. kubectl searches its own. */
const findInPath = (command: string): string =>
  (process.env["PATH"] ?? "")
    .split(path.delimiter)
    .map((directory) => path.join(directory, command))
    .find(existsSync) ?? command

/** Returns what `provideClusterInfo` tells a plugin. */
function describeCluster({ extensions, ...fields }: JsonObject, ca: ClientTls["ca"]): JsonObject {
  return omitUndefined({
    ...fields,
    "certificate-authority": undefined,
    "certificate-authority-data": ca && Buffer.from(ca).toString("base64"),
    config: asObjectArray(extensions).find(({ name }) => name === `${group}/exec`)?.["extension"],
  })
}

function toCredentials({ token, clientCertificateData: cert, clientKeyData: key }: JsonObject): Credentials {
  return {
    headers: token ? { Authorization: `Bearer ${asString(token)}` } : {},
    tls: cert && key ? { cert: asString(cert), key: asString(key) } : {},
  }
}
