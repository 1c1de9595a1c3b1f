// Gives each row to kubectl and to Troupe, and prints the outcomes as JSON. Start it with `unshare --net --mount`.
import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import path from "node:path"
import { withCluster } from "../../../../../command/admin/connect/cluster.ts"
import { buildTroupeCommand } from "../../../../../lab/processes.ts"
import { UserError } from "../../../../../common/user-error.ts"
import { kubectlProgram } from "../../../../support/prerequisites.ts"
import { home, type Row, rows } from "./rows.ts"
import { reset, state } from "./stand-ins.ts"

/** What the stand-ins saw of each client, or "fails". */
export interface Outcome {
  readonly name: string
  readonly expected: string
  /** Absent if this kubectl is too old for the row. */
  readonly kubectl?: string
  readonly troupe: string
  /** Absent if Troupe ran as a command. */
  readonly forward?: string
  /** Troupe's error message, or the output of the command. */
  readonly message: string
  readonly pluginRuns: number
}

const PATH = [path.dirname(kubectlProgram), process.env["PATH"]].filter((each) => each !== ".").join(":")
const version = execFileSync(kubectlProgram, ["version", "--client", "--output=json"], { encoding: "utf8" })
const kubectlMinor = Number(/"minor": "(\d+)/.exec(version)?.[1])

let runCount = 0

function prepare([, , build]: Row): void {
  reset()
  for (const name of Object.keys(process.env)) delete process.env[name]
  // A new path, because this process remembers a kubeconfig.
  const alias = `${home}-${runCount++}`
  fs.symlinkSync(home, alias)
  for (const [name, value] of Object.entries({ PATH, HOME: home, ...build() }))
    process.env[name] = value.replaceAll(home, alias)
}

/** Returns the program's output. With `typed`, it runs in a terminal. */
async function run(words: readonly string[], typed: string | undefined): Promise<string> {
  const line = words.map((word) => `'${word}'`).join(" ")
  const child = spawn("timeout", ["60", ...(typed === undefined ? words : ["script", "-qec", line, "/dev/null"])])
  if (typed === undefined) child.stdin.end()
  let output = ""
  child.stderr.resume()
  child.stdout.setEncoding("utf8").on("data", (text: string) => {
    output += text
    if (text.includes("Login:")) child.stdin.write(typed ?? "")
  })
  await once(child, "close")
  return output
}

/** Lists Services and forwards a port, with a client for each, as a command may. Returns the first error message. */
async function callClient(): Promise<string> {
  try {
    const listed = await withCluster({}, (cluster) => {
      const at = `/api/v1/namespaces/${cluster.namespace ?? "default"}/services`
      return cluster.request({ verb: "list", path: at, resource: "services" })
    })
    state.proxy = ""
    await withCluster({}, (cluster) => cluster.forward({ namespace: "lb", pod: "speaker", port: 17_472 }))
    return listed.ok ? "" : listed.error.message
  } catch (thrown) {
    if (thrown instanceof UserError) return thrown.message
    throw thrown
  }
}

async function compare(row: Row): Promise<Outcome> {
  const [name, expected, , { since = 0, typed } = {}] = row
  const isAsked = kubectlMinor >= since
  prepare(row)
  if (isAsked) await run([kubectlProgram, "get", "services"], typed)
  const kubectl = state.list
  prepare(row)
  const { command, args } = buildTroupeCommand("status")
  const message = await (typed === undefined ? callClient() : run([command, ...args], typed))
  const pluginRuns = fs.statSync(`${home}/runs`, { throwIfNoEntry: false })?.size ?? 0
  const { list: troupe, forward } = state
  return {
    name,
    expected,
    troupe,
    message,
    pluginRuns,
    ...(isAsked && { kubectl }),
    ...(typed === undefined && { forward }),
  }
}

const outcomes: Outcome[] = []
for (const row of rows) {
  const { since = 0, usesKubectl = false } = row[3] ?? {}
  if (!usesKubectl || kubectlMinor >= since) outcomes.push(await compare(row))
}
process.stdout.write(JSON.stringify(outcomes), () => process.exit())
