import { type ChildProcess, execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { addService, waitForHttpResponse, applyConfiguration, waitForConvergence } from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildService } from "../../../lab/objects.ts"
import { labTest } from "../../support/lab/support.ts"

const test = labTest("taskset")

/** Returns the total CPU time of all real-time threads, in nanoseconds. */
function realTimeNs(pids: readonly (number | undefined)[]): number {
  let sum = 0
  for (const pid of pids) {
    for (const thread of fs.readdirSync(`/proc/${pid}/task`)) {
      const of = (file: string) => fs.readFileSync(`/proc/${pid}/task/${thread}/${file}`, "utf8")
      const stat = of("stat")
      const policy = stat.slice(stat.lastIndexOf(")") + 2).split(" ")[38]
      if (policy !== "0") sum += Number(of("schedstat").split(" ")[0])
    }
  }
  return sum
}

test("three speakers and two busy programs share one CPU without starvation", async (t) => {
  // Child processes inherit the CPU affinity.
  execFileSync("taskset", ["--all-tasks", "--cpu-list", "--pid", "0", `${process.pid}`], { stdio: "ignore" })
  const hogs: ChildProcess[] = []
  const lab = await startTestLab(createLabLayout(`busy-${process.pid}`, 3), { report: () => undefined })
  try {
    await applyConfiguration(lab)
    const ip = await addService(lab, "web")
    await waitForConvergence(lab)
    await waitForHttpResponse(lab, ip)

    for (let i = 0; i < 2; i++)
      hogs.push(spawn("timeout", ["60", "sh", "-c", "while :; do :; done"], { stdio: "ignore" }))
    const pids = lab.layout.nodes.map(({ name }) => lab.processes.pid(name))
    const [fromNs, fromMs] = [realTimeNs(pids), performance.now()]
    let maxMs = 0
    // Address churn causes announcements and garbage collection.
    for (let round = 0; performance.now() < fromMs + 15_000; round++) {
      await lab.kube.apply(buildService(`other-${round % 15}`))
      const startedMs = performance.now()
      await once(spawn("true"), "exit")
      maxMs = Math.max(maxMs, performance.now() - startedMs)
      await setTimeout(50)
    }

    const share = (realTimeNs(pids) - fromNs) / 1e6 / (performance.now() - fromMs)
    t.log(`real-time threads had ${(100 * share).toFixed(1)} % of the processor; a program took ${maxMs.toFixed(0)} ms`)
    t.true(share < 0.3)
    t.true(maxMs < 2000)
    await waitForHttpResponse(lab, ip)
  } finally {
    for (const hog of hogs) hog.kill()
    await lab.stop()
  }
})
