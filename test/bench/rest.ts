// Measures the CPU time of each thread of idle daemons, in a lab in which every Service has a layer 2 address: `node
// bin/with-node.mjs test/bench/rest.ts [--nodes 3] [--services 200] [--seconds 60] [--rounds 3]`. The first output appears after
// the first lab has finished all rounds, which takes about 40 s even with `--seconds 2`.
import os from "node:os"
import { setTimeout } from "node:timers/promises"
import { checkPrerequisites } from "../../command/lab/lock.ts"
import { type TestLab, startTestLab } from "../../command/lab/lab.ts"
import { createLabLayout } from "../../command/lab/layout.ts"
import { buildLayer2Pool, buildService } from "../../command/lab/objects.ts"
import { getServiceIps } from "../../command/lab/observe.ts"
import { pollUntil } from "../../command/lab/wait.ts"
import { debugStatus } from "../support/lab/speaker-status.ts"
import { parseBenchOptions } from "./support/arguments.ts"
import { readThreadCpuTimes } from "./support/threads.ts"

const values = parseBenchOptions({ nodes: 3, services: 200, seconds: 60, rounds: 3, liveness: "both", name: "rest" })

/** 200 addresses of a documentation range that no host of the lab has. */
const pool = buildLayer2Pool("rest", ["198.51.100.0/24"])

async function fill(lab: TestLab, liveness: boolean): Promise<void> {
  for (const object of pool) await lab.kube.apply(object)
  for (let i = 0; i < values.services; i++) await lab.kube.apply(buildService(`rest-${i}`))
  await pollUntil("waiting for an address for every Service", 60_000, async () => {
    const services = await lab.kube.list("/api/v1/namespaces/default/services")
    return services.filter((one) => getServiceIps(one).length > 0).length === values.services ? true : undefined
  })
  await pollUntil("waiting for speakers that know each other", 60_000, async () => {
    for (const { name } of lab.layout.nodes) {
      const status = await debugStatus(lab, name)
      if (status?.speakers !== lab.layout.nodes.length) return undefined
      if (liveness && status.liveness !== "on") return undefined
    }
    return true
  })
}

type Shares = Map<string, number[]>

/** Returns the percentage of one core by process and thread, for each round. */
async function measure(lab: TestLab): Promise<Shares> {
  const names = ["controller", ...lab.layout.nodes.map(({ name }) => name)]
  const shares: Shares = new Map()
  const note = (key: string, percent: number) => shares.set(key, [...(shares.get(key) ?? []), percent])
  for (let round = 0; round < values.rounds; round++) {
    const before = names.map((name) => readThreadCpuTimes(lab.processes.pid(name) ?? 0))
    const fromNs = process.hrtime.bigint()
    await setTimeout(values.seconds * 1000)
    const tookNs = Number(process.hrtime.bigint() - fromNs)
    for (const [i, name] of names.entries()) {
      let all = 0
      for (const [thread, ns] of readThreadCpuTimes(lab.processes.pid(name) ?? 0)) {
        const spentNs = ns - (before[i]?.get(thread) ?? 0)
        all += spentNs
        note(`${name === "controller" ? name : "speaker"} ${thread}`, (100 * spentNs) / tookNs)
      }
      note(name, (100 * all) / tookNs)
    }
  }
  return shares
}

const median = (numbers: readonly number[]): number =>
  [...numbers].sort((a, b) => a - b)[Math.floor(numbers.length / 2)] ?? Number.NaN

await checkPrerequisites()
for (const liveness of values.liveness === "both" ? [false, true] : [values.liveness === "on"]) {
  const lab = await startTestLab(
    createLabLayout(values.name, values.nodes),
    { report: () => undefined },
    { speakerFlags: liveness ? [] : ["--layer2-liveness=false"] },
  )
  try {
    await fill(lab, liveness)
    // Wait for the announcements, and for garbage collection and compilation after the start.
    await setTimeout(20_000)
    const shares = await measure(lab)
    console.log(
      `${values.services} Services, ${values.nodes} nodes, liveness ${liveness ? "on" : "off"}, load ${os.loadavg()[0]?.toFixed(1)}`,
    )
    for (const [name, percents] of shares)
      if (median(percents) >= 0.01) console.log(`  ${name.padEnd(28)}${median(percents).toFixed(2).padStart(7)} %`)
  } finally {
    await lab.stop()
  }
}
