// Measures the time from `kubectl apply` of a Service to the first successful `curl` in a lab: `node bin/with-node.mjs
// bench/lab.ts`.
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { curlFromClient } from "../lab/client.ts"
import { readServiceAddress, applyConfiguration } from "../lab/actions.ts"
import { checkPrerequisites } from "../lab/lock.ts"
import { startTestLab } from "../lab/lab.ts"
import { getKubeconfigPath, createLabLayout } from "../lab/layout.ts"
import { buildService } from "../lab/objects.ts"
import { runProgram } from "../lab/run.ts"
import { pollUntil } from "../lab/wait.ts"
import { parseBenchOptions } from "./support/arguments.ts"

parseBenchOptions({})
const runs = 20
await checkPrerequisites()
const lab = await startTestLab(createLabLayout("bench", 3), { report: () => undefined })
const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-bench-"))
try {
  await applyConfiguration(lab)
  const rows: { apply: number; address: number; curl: number }[] = []
  // The first run is a warm-up and is not counted.
  for (let i = 0; i <= runs; i++) {
    const object = buildService(`bench-${i}`, i % 2 === 0 ? undefined : "routed")
    const file = path.join(directory, "service.json")
    fs.writeFileSync(file, JSON.stringify(object))
    const began = performance.now()
    const applied = await runProgram("kubectl", ["--kubeconfig", getKubeconfigPath(lab.layout), "apply", "-f", file])
    if (applied.code !== 0) throw new Error(applied.error)
    const appliedMs = performance.now() - began
    const ip = await pollUntil("waiting for an address", 20_000, () => readServiceAddress(lab, object.metadata.name), 2)
    const addressMs = performance.now() - began
    await pollUntil(
      "waiting for an answer",
      20_000,
      async () => ((await curlFromClient(lab.layout, ip, 0.3)).ok ? true : undefined),
      2,
    )
    if (i > 0) rows.push({ apply: appliedMs, address: addressMs, curl: performance.now() - began })
    await lab.kube.remove(object)
    await pollUntil("waiting for the end of the Service", 20_000, async () =>
      (await readServiceAddress(lab, object.metadata.name)) === undefined ? true : undefined,
    )
  }
  const median = (pick: (row: (typeof rows)[number]) => number): string => {
    const sorted = rows.map(pick).sort((a, b) => a - b)
    return `${(sorted[Math.floor(sorted.length / 2)] ?? 0).toFixed(0)} ms (${sorted[0]?.toFixed(0)}–${sorted.at(-1)?.toFixed(0)})`
  }
  console.log(`${runs} Services, layer 2 and BGP in turn; from the start of kubectl apply; median (least–most)`)
  console.log(`kubectl apply returned   ${median(({ apply }) => apply)}`)
  console.log(`address in the status    ${median(({ address }) => address)}`)
  console.log(`first curl that succeeds ${median(({ curl }) => curl)}`)
} finally {
  await lab.stop()
  fs.rmSync(directory, { recursive: true })
}
