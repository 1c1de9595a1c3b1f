import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import { gossipPort, type Host } from "../../../lab/layout.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import { apiPort, runShellOnHost } from "../../dev-cluster/stacked.ts"
import { readChanging } from "../../support/changing-commands.ts"

/** Somebody who pastes our advice into a shell. */
export type Reader = Awaited<ReturnType<typeof createReader>>

/** @param bystanders The addresses of the Services that no advice may harm. */
export async function createReader(cluster: DevCluster, bystanders: readonly string[]) {
  const { nodes, client, controlPlane } = cluster.layout
  const directory = `${cluster.layout.directory}/reader`
  fs.mkdirSync(directory, { recursive: true })
  fs.cpSync("deploy", `${directory}/deploy`, { recursive: true })
  const prelude = `cd ${directory}
    export KUBECONFIG=${cluster.kubeconfig} TROUPE_CLIENT_NETNS=${client.namespace}
    PATH=${path.dirname(await getProgramPath("helm"))}:$PATH
    troupe() { '${process.execPath}' '${troupeMain}' "$@"; }`

  /** Runs a command that must succeed, and returns its output. */
  async function type(command: string): Promise<string> {
    const { code, out, error } = await runProgram("bash", ["-ec", `${prelude}\n${command}`], { timeoutMs: 360_000 })
    console.log(`$ ${command}\n${out.slice(0, 1_000)}`)
    assert.equal(code, 0, error)
    return out
  }

  const succeeds = (host: Host, script: string): Promise<boolean> =>
    runShellOnHost(host, `export no_proxy='*'; ${script}`).then(
      () => true,
      () => false,
    )

  /** Checks that the other Services answer, and that the nodes reach each other and the API server. */
  async function checkOthers(): Promise<void> {
    for (const ip of bystanders)
      await pollUntil(
        `waiting for ${ip}`,
        90_000,
        () => succeeds(client, `ip neighbor flush all; curl -f -m 5 ${ip}`),
        500,
      )
    const targets = [`${controlPlane.address}/${apiPort}`, ...nodes.map(({ address }) => `${address}/${gossipPort}`)]
    for (const node of nodes)
      for (const target of targets) await runShellOnHost(node, `bash -c ': </dev/tcp/${target}'`)
  }

  /** Runs the changing commands of a page that match. `page` is relative to `docs/`. */
  async function follow(page: string, wanted: RegExp, afterEach?: () => Promise<void>): Promise<void> {
    const commands = readChanging(`docs/${page}`).filter((command) => wanted.test(command))
    assert.notEqual(commands.length, 0, `${page} has no command like ${wanted}`)
    for (const command of commands) await type(command).then(afterEach)
  }

  return { cluster, directory, type, follow, succeeds, checkOthers }
}
