import fs from "node:fs"
import test from "ava"
import { HistoryBuffer } from "../../../../actors/history/entry-list.ts"
import type { HistoryEntry } from "../../../../actors/history/entry.ts"
import type { ClusterObjectSnapshot } from "../../../../actors/history/snapshots.ts"
import { replayDecisions } from "../../../../actors/history/replay.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { troupe } from "../../../support/lab/support.ts"
import { runScenario } from "../../../support/simulated/run.ts"
import { generateScenario } from "../../../support/simulated/scenario.ts"
import { type Disk, disk } from "../../../support/history/disk.ts"

/** Returns each host's history from the scenario with this seed. */
async function recorded(seed: number): Promise<ReadonlyMap<string, Disk>> {
  const disks = new Map<string, Disk>()
  await runScenario(generateScenario(seed), (host) => {
    const own = disks.get(host) ?? disk()
    disks.set(host, own)
    return own.files
  })
  return disks
}

/** Returns the lines that a small history keeps. */
function newest(own: Disk): readonly (HistoryEntry | ClusterObjectSnapshot)[] {
  const list = new HistoryBuffer(20, "a")
  for (const one of own.recorded()) list.add(one)
  return list
    .read({ subjects: [], facts: true })
    .lines.map((line) => JSON.parse(line) as HistoryEntry | ClusterObjectSnapshot)
}

const seeds = Array.from({ length: Number(process.env["SEEDS"] ?? 5) }, (_, i) => i + 1)

test("the decisions of simulated speakers replay with the same results", async (t) => {
  t.timeout(600_000)
  let same = 0
  for (const seed of seeds) {
    for (const [host, own] of await recorded(seed)) {
      const again = replayDecisions(own.recorded())
      t.deepEqual([again.differences, again.unknown], [[], 0], `seed ${seed}, ${host}`)
      same += again.same
      t.deepEqual(replayDecisions(newest(own)).differences, [], `seed ${seed}, ${host}, without what is long ago`)
    }
  }
  t.log(`${same} decisions`)
  t.true(same > 10 * seeds.length)
})

test("`troupe history replay` shows differing decisions with their reasons", async (t) => {
  const [[host, own] = ["", disk()]] = await recorded(1)
  const lines = own.recorded()
  const file = `${temporaryDirectory()}/speaker.jsonl`
  const write = (all: typeof lines) => fs.writeFileSync(file, all.map((line) => `${JSON.stringify(line)}\n`).join(""))
  const run = (...args: readonly string[]) => troupe(["history", "replay", ...args]).ended

  write(lines)
  const same = await run(file)
  t.is(same.code, 0, same.out)
  t.regex(
    same.out,
    /^Troupe recomputed (\d+) past address assignments and announcements\. The result is unchanged for \1 of them\.\n$/,
  )

  // Adding the exclude label to the facts changes the decision, as a different version might.
  const labels = { "node.kubernetes.io/exclude-from-external-load-balancers": "" }
  const excluded = (line: ClusterObjectSnapshot): ClusterObjectSnapshot => ({
    ...line,
    value: { ...(line.value as object), labels },
  })
  write(lines.map((line) => (line.type === "fact" && line.subject === `node ${host}` ? excluded(line) : line)))
  const other = await run(file)
  t.is(other.code, 2, other.out)
  t.regex(other.out, new RegExp(` then  ${host} advertises 192\\.0\\.2\\.`))
  t.regex(
    other.out,
    / now +\S+ changes nothing: this node is not eligible to announce the Service: the node has the label node\.kubernetes\.io/,
  )

  t.deepEqual(await run("package.json"), {
    code: 1,
    out: "troupe: package.json contains no Troupe event history\n",
  })
})
