import { type ChildProcess, execFile, spawn } from "node:child_process"
import { existsSync } from "node:fs"
import path from "node:path"
import { promisify } from "node:util"
import { until } from "../../until.ts"
import type { Site } from "../network.ts"
import { frrK8sPrograms } from "./build.ts"

export const namespace = "frr-k8s-system"
export const nodeName = "node-a"

export interface FrrK8s {
  /** Returns the latest output of its programs. */
  readonly output: () => string
  readonly stop: () => Promise<void>
}

/** Starts frr-k8s on one node with the site's FRR. `kubeconfig` must be an administrator's, for an empty cluster. */
export async function startFrrK8s(
  site: Site,
  kubeconfig: string,
  speed: "quick" | "as-shipped" = "quick",
): Promise<FrrK8s> {
  const directory = await frrK8sPrograms.directory()
  await kubectl(kubeconfig, ["apply", "--server-side", "--filename", path.join(directory, "definitions")])
  const metadata = { name: nodeName, namespace }
  const objects = [
    { apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } },
    { apiVersion: "v1", kind: "Node", metadata: { name: nodeName, labels: { "kubernetes.io/hostname": nodeName } } },
    { apiVersion: "v1", kind: "ServiceAccount", metadata: { ...metadata, name: "default" } },
    // Its status objects belong to its Pod.
    { apiVersion: "v1", kind: "Pod", metadata, spec: { containers: [{ name: "frr-k8s", image: "frr-k8s" }] } },
  ]
  for (const object of objects) await apply(kubeconfig, object)

  const children: ChildProcess[] = []
  let output = ""
  const start = (program: string, ...args: readonly string[]): void => {
    const places = [path.join(import.meta.dirname, "places.sh"), site.shared, site.frrDirectory]
    const env = { PATH: process.env["PATH"], KUBECONFIG: kubeconfig }
    const child = spawn("unshare", ["--mount", ...places, path.join(directory, program), ...args], { env })
    for (const stream of [child.stdout, child.stderr])
      stream.on("data", (data: Buffer) => {
        output = `${output}${data.toString()}`.slice(-10_000)
      })
    children.push(child)
  }
  start("frr-reloader.sh")
  await until(() => existsSync(`${site.shared}/lock`), "the reloader is there")
  const where = [`--node-name=${nodeName}`, `--namespace=${namespace}`, `--pod-name=${nodeName}`]
  const ports = ["--metrics-bind-address=0", "--health-probe-bind-address=0"]
  // By default it delays a reload by three seconds, and polls FRR every two minutes.
  start("frr-k8s-controller", ...where, ...ports, ...(speed === "quick" ? ["--bgp-debounce-timeout=100"] : []))
  start("status", ...where, ...(speed === "quick" ? ["--poll-interval=1s"] : []))
  return {
    output: () => output,
    async stop() {
      for (const child of children) child.kill("SIGTERM")
      await until(() => children.every((one) => one.exitCode !== null || one.signalCode !== null), "all programs end")
    },
  }
}

export const apply = (kubeconfig: string, object: object): Promise<void> =>
  kubectl(kubeconfig, ["apply", "--filename=-"], JSON.stringify(object))

export async function kubectl(kubeconfig: string, args: readonly string[], input = ""): Promise<void> {
  const running = promisify(execFile)("kubectl", [`--kubeconfig=${kubeconfig}`, ...args])
  running.child.stdin?.end(input)
  await running
}
