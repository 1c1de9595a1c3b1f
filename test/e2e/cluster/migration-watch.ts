import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { readFileSync, writeFileSync } from "node:fs"
import { createInterface } from "node:readline"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { killAndWait } from "../../dev-cluster/process.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { getControlSocketPath, getRouterLogPath } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"

/** Changes BIRD's configuration file, and has BIRD load it. */
export async function editRouter({ layout }: DevCluster, edit: (text: string) => string): Promise<void> {
  const file = `${layout.directory}/bird.conf`
  writeFileSync(file, edit(readFileSync(file, "utf8")))
  assert.match((await runProgram("birdc", ["-s", getControlSocketPath(layout), "configure"])).out, /Reconfigur/)
}

/** Returns BIRD's log lines for each time that it lost the last route to an address. Unlike polling, this misses no gap. */
export const listRouteLosses = ({ layout }: DevCluster, ip: string): readonly string[] =>
  readFileSync(getRouterLogPath(layout), "utf8")
    .split("\n")
    .filter((line) => line.includes(`removed [sole] ${ip}/`))

/** Starts to watch the Pods. `stop` returns the most controllers of MetalLB that ran at one time. */
export function watchControllers({ kubeconfig }: DevCluster, namespace = systemNamespace): { stop(): Promise<number> } {
  const row = '{.type} {.object.metadata.name} {.object.status.phase} {.object.spec.containers[0].image}{"\\n"}'
  const watch = ["get", "pods", "--watch", "--output-watch-events", `--output=jsonpath=${row}`]
  const kubectl = spawn("kubectl", [`--kubeconfig=${kubeconfig}`, "--namespace", namespace, ...watch])
  const running = new Set<string>()
  let most = 0
  createInterface(kubectl.stdout).on("line", (line) => {
    const [event, name = "", phase, image = ""] = line.split(" ")
    if (event !== "DELETED" && phase === "Running" && /metallb[/-]controller/.test(image)) running.add(name)
    else running.delete(name)
    most = Math.max(most, running.size)
  })
  return { stop: () => killAndWait(kubectl).then(() => most) }
}

/** Returns how many BGP sessions and BFD sessions BIRD has up. */
export async function countSessions({ layout }: DevCluster): Promise<{ readonly bgp: number; readonly bfd: number }> {
  const count = async (pattern: RegExp, ...words: string[]) =>
    (await runProgram("birdc", ["-s", getControlSocketPath(layout), "show", ...words])).out.match(pattern)?.length ?? 0
  return { bgp: await count(/ Established/g, "protocols"), bfd: await count(/ Up /g, "bfd", "sessions") }
}

/** Starts to watch an object, such as `secret/a`. `stop` returns how often it was written since this function resolved. */
export async function watchWrites({ kubeconfig }: DevCluster, object: string): Promise<{ stop(): Promise<number> }> {
  const watch = ["get", object, "--watch", "--output=name"]
  const kubectl = spawn("kubectl", [`--kubeconfig=${kubeconfig}`, "--namespace", systemNamespace, ...watch])
  const lines = createInterface(kubectl.stdout)
  await once(lines, "line")
  let writes = 0
  lines.on("line", () => writes++)
  return { stop: () => killAndWait(kubectl).then(() => writes) }
}
