// Measures the duration of `troupe diagnose` and its CPU cost for the speakers, in a lab of three nodes: `node
// bin/with-node.mjs test/bench/diagnose.ts [--services 1000] [--rounds 5]`. CPU time is read from the kernel.
import os from "node:os"
import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import { runIpBatch, runProgram } from "../../command/lab/run.ts"
import { checkPrerequisites } from "../../command/lab/lock.ts"
import { type TestLab, startTestLab } from "../../command/lab/lab.ts"
import { createLabLayout } from "../../command/lab/layout.ts"
import { buildLayer2Pool, buildService } from "../../command/lab/objects.ts"
import { getServiceIps } from "../../command/lab/observe.ts"
import { pollUntil } from "../../command/lab/wait.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { readThreadCpuTimes } from "./support/threads.ts"

const values = parseBenchOptions({ services: 1000, rounds: 5, name: "diagnose" })
const range = "10.20.16.0/20"
const entry = fileURLToPath(new URL("../../bin/troupe.mjs", import.meta.url))

async function fill(lab: TestLab): Promise<void> {
  for (const [i, { namespace }] of lab.layout.nodes.entries())
    await runIpBatch(namespace, [`route add local ${range} dev lo`, `addr add 10.20.255.${i + 1}/16 dev eth0`])
  for (const object of buildLayer2Pool("many", [range])) await lab.kube.apply(object)
  for (let i = 0; i < values.services; i++) await lab.kube.apply(buildService(`many-${i}`))
  await pollUntil("waiting for an address for every Service", 120_000, async () => {
    const services = await lab.kube.list("/api/v1/namespaces/default/services")
    return services.filter((one) => getServiceIps(one).length > 0).length === values.services
  })
}

/** Returns the total CPU time of the three speakers, in seconds. */
const speakersCpuSeconds = (lab: TestLab): number =>
  lab.layout.nodes
    .flatMap(({ name }) => [...readThreadCpuTimes(lab.processes.pid(name) ?? 0).values()])
    .reduce((sum, ns) => sum + ns / 1e9, 0)

await checkPrerequisites()
const lab = await startTestLab(createLabLayout(values.name, 3), { report: () => undefined })
try {
  await fill(lab)
  await setTimeout(20_000)
  for (let round = 0; round < values.rounds; round++) {
    const restFrom = speakersCpuSeconds(lab)
    await setTimeout(5_000)
    const atRest = (speakersCpuSeconds(lab) - restFrom) / 5
    const cpuFrom = speakersCpuSeconds(lab)
    const fromMs = performance.now()
    const { out, code } = await runProgram(process.execPath, [entry, "diagnose", "--lab", values.name], {
      timeoutMs: 1_800_000,
    })
    const tookSeconds = (performance.now() - fromMs) / 1000
    const cost = speakersCpuSeconds(lab) - cpuFrom - atRest * tookSeconds
    console.log(
      `${tookSeconds.toFixed(2)} s; each speaker ${((1000 * cost) / 3).toFixed(0)} ms of CPU time; load ${os.loadavg()[0]?.toFixed(1)}; exit code ${code}`,
    )
    if (round === 0) console.log(out)
  }
} finally {
  await lab.stop()
}
