// Runs both daemons under the memory limits that sizing.md recommends for each number of Services. The speaker announces all
// Services by layer 2 and BGP, and there is a pool for each ten. A daemon that is killed ends the run with an error.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { pollUntil } from "../../../lab/wait.ts"
import type { Program } from "../../support/bundled/program.ts"
import { buildPeering, signalRouter, startRouter } from "../../support/bundled/router.ts"
import type { BenchCluster } from "./cluster.ts"
import { buildPool, review } from "./controller.ts"
import { type Daemon, startDaemon } from "./daemon.ts"
import { scrape } from "./request.ts"

function readLimits() {
  const page = fs.readFileSync(new URL("../../../docs/reference/sizing.md", import.meta.url), "utf8")
  const [first = ""] = page.replaceAll(",", "").split("## Thousands of nodes")
  return first.matchAll(/^\| (\d+) \| (\d+)Mi \| (\d+)Mi \|$/gm).map(([, services, speaker, controller]) => ({
    total: Number(services),
    speakerMib: Number(speaker),
    controllerMib: Number(controller),
  }))
}

export async function measureSizing(
  cluster: BenchCluster,
  program: Program,
  minServices: number,
  record: (row: string, daemon: Daemon, value: number) => void,
): Promise<void> {
  await cluster.addNodes(0, 100)
  const router = startRouter([0])
  for (const object of buildPeering()) await cluster.create(object)

  let count = 0
  for (const { total, speakerMib, controllerMib } of readLimits().filter((row) => row.total >= minServices)) {
    await cluster.addServices(count, total)
    await cluster.store(Array.from({ length: (total - count) / 10 }, (_, i) => buildPool(count / 10 + i)).flat())
    count = total

    const speaker = await startDaemon(cluster, program, 0, { gossip: true, limitMib: speakerMib })
    const controller = await startDaemon(cluster, program, 1, { role: "controller", limitMib: controllerMib })
    const waitFor = (what: string, condition: () => Promise<boolean>) =>
      pollUntil(
        `waiting for ${what}`,
        1_800_000,
        async () => speaker.cpuMs() + controller.cpuMs() > 0 && condition(),
        3000,
      )
    await waitFor("the routes", async () => router().routes === total)
    for (const resource of ["servicel2statuses", "servicebgpstatuses"])
      await waitFor(resource, async () => (await cluster.count(resource)) >= total)
    await cluster.deleteService(0)
    await cluster.requestService(0)
    await waitFor("an address", () => cluster.hasAddress(0))
    await Promise.all([scrape(cluster, speaker), scrape(cluster, controller), review(controller)])
    // The controller saves its records by then.
    await setTimeout(30_000)

    for (const [role, daemon] of [
      [`speaker with ${speakerMib}Mi`, speaker],
      [`controller with ${controllerMib}Mi`, controller],
    ] as const) {
      record(`S=${total}, ${role}: peak of the cgroup, MiB`, daemon, daemon.peakMib())
      record(`S=${total}, ${role}: peak RSS, MiB`, daemon, daemon.memoryMib("VmHWM"))
      record(`S=${total}, ${role}: working set, MiB`, daemon, daemon.workingSetMib())
      record(`S=${total}, ${role}: major page faults`, daemon, daemon.majorFaults())
      await daemon.stop()
    }
  }
  signalRouter("SIGKILL")
}
