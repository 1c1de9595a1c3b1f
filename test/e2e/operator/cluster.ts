// A real API server with the garbage collector. This module plays kubelet and kube-proxy for one controller.
// It must run in a network namespace of its own.
import { execFile, spawn } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { findApiServerBinaries, startKubeApiServer } from "../../dev-cluster/programs/api-server.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { type Collection, deploymentCollection } from "../../../kubernetes/client/connection/collections.ts"
import { requestList } from "../../../kubernetes/client/connection/requests.ts"
import { getObjectAt, asString } from "../../../common/json.ts"
import { type Daemon, startDaemon } from "../../support/controller/daemon.ts"

export const namespace = "metallb-system"
export const limitMs = 120_000

export type ChartCluster = Awaited<ReturnType<typeof startChartCluster>>

export async function startChartCluster() {
  // Every cluster IP is local, so that the API server reaches the webhook.
  await runProgram("sh", ["-c", "ip link set lo up && ip route add local 10.96.0.0/16 dev lo"])
  const binaries = await findApiServerBinaries()
  if (typeof binaries === "string") throw new Error(binaries)
  const server = await startKubeApiServer(binaries)
  const manager = spawn(
    await getProgramPath("kube-controller-manager"),
    [`--kubeconfig=${server.kubeconfig}`, "--controllers=garbagecollector", "--leader-elect=false", "--secure-port=0"],
    { stdio: "ignore" },
  )
  const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-operator-"))
  for (const name of ["deploy", "examples"]) fs.symlinkSync(path.resolve(name), path.join(directory, name))
  const PATH = `${path.dirname(await getProgramPath("helm"))}:${process.env["PATH"]}`
  const env = { PATH, HOME: directory, KUBECONFIG: server.kubeconfig, GOGC: "400" }
  const loaded = await loadApiClient({ kubeconfig: server.kubeconfig })
  if (!loaded.ok) throw new Error(loaded.error)
  const api = loaded.value
  let controller: { readonly daemon: Daemon; readonly args: string } | undefined
  let starts = 0
  process.once("exit", () => [manager, controller?.daemon.child].map((child) => child?.kill("SIGKILL")))

  async function list<Kind extends string>(collection: Collection<Kind>) {
    const listed = await requestList(api, collection)
    if (!listed.ok) throw new Error(listed.error.message)
    return listed.value.items
  }

  async function stopController(): Promise<void> {
    controller?.daemon.child.kill()
    await controller?.daemon.ended
    controller = undefined
  }

  /** Writes a kubeconfig with the rights that the chart grants. */
  async function writeKubeconfig(account: string): Promise<string> {
    const tokenPath = `/api/v1/namespaces/${namespace}/serviceaccounts/${account}/token`
    const issued = await api.request({ verb: "create", path: tokenPath, resource: "serviceaccounts/token", body: {} })
    if (!issued.ok) throw new Error(issued.error.message)
    const config = JSON.parse(fs.readFileSync(server.kubeconfig, "utf8"))
    config.users[0].user.token = asString(getObjectAt(issued.value, "status")["token"])
    const file = `${server.kubeconfig}-controller`
    fs.writeFileSync(file, JSON.stringify(config))
    return file
  }

  return {
    api,
    list,
    directory,
    stopController,

    /** Runs a shell command in a folder that has the chart. */
    sh: (script: string) =>
      new Promise<{ readonly isOk: boolean; readonly text: string }>((resolve) =>
        execFile("bash", ["-eo", "pipefail", "-c", script], { cwd: directory, env }, (error, out, stderr) =>
          resolve({ isOk: error === null, text: out + stderr }),
        ),
      ),

    /** Runs a controller with the arguments of the Deployment, and restarts it if they have changed. */
    async syncController(): Promise<Daemon | undefined> {
      const pod = (await list(deploymentCollection))[0]?.spec?.template?.spec
      const wanted = pod?.containers?.[0]?.args?.filter((arg) => !/^--(port|health-probe-port|history-dir)=/.test(arg))
      if (wanted?.join() === controller?.args) return controller?.daemon
      await stopController()
      if (wanted === undefined) return undefined

      const kubeconfig = await writeKubeconfig(asString(getObjectAt(pod)["serviceAccountName"]))
      const own = [`--kubeconfig=${kubeconfig}`, `--namespace=${namespace}`, "--webhook-port=443"]
      const daemon = startDaemon({ directory, name: `c${++starts}`, program: "controller", args: [...wanted, ...own] })
      controller = { daemon, args: wanted.join() }
      await pollUntil("waiting for the controller", limitMs, async () => {
        if (daemon.child.exitCode !== null) throw new Error(`it ended: ${JSON.stringify(daemon.lines().slice(-3))}`)
        return daemon.lines().some(({ msg }) => msg === "initial sync complete")
      })
      return daemon
    },

    async stop(): Promise<void> {
      await stopController()
      manager.kill("SIGKILL")
      await api.close()
      await server.stop()
      fs.rmSync(directory, { recursive: true })
    },
  }
}
