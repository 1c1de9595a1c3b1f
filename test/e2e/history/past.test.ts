// Records what the live view shows through random faults, and holds the past of a later dashboard to that record.
import { setTimeout } from "node:timers/promises"
import { selectCluster, withCluster } from "../../../command/admin/connect/cluster.ts"
import { watchCluster } from "../../../command/ui/model/cluster.ts"
import type { ViewModel } from "../../../command/ui/model/view-model.ts"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildLabConfiguration, systemNamespace } from "../../../lab/objects.ts"
import { getControlSocketPath } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { labTest } from "../../support/lab/support.ts"
import { isNightly } from "../../support/requires.ts"
import { seed } from "../../support/seed.ts"

const test = labTest("bird", "birdc")
const phaseMs = 13_000
/** The live view follows the status objects, which are written some seconds late. A moment counts if the view then stayed. */
const calm = { beforeMs: 2_000, afterMs: 7_000 }

type Fault = (lab: TestLab, node: string) => readonly [fail: () => unknown, mend: () => unknown]
const faults: Readonly<Record<string, Fault>> = {
  "power loss": (lab, node) => [() => actions.powerOff(lab, node), () => actions.powerOn(lab, node)],
  "killed speaker": (lab, node) => [() => lab.processes.kill(node), () => lab.startSpeaker(node)],
  "router that never answers": (lab) => {
    const peer = buildLabConfiguration(lab.layout).find(({ kind }) => kind === "BGPPeer") as LabObject
    const spec = { myASN: 64512, ...(peer["spec"] as object), peerAddress: "192.0.2.99" }
    const mute = { ...peer, metadata: { ...peer.metadata, name: "mute" }, spec }
    return [() => lab.kube.apply(mute), () => lab.kube.remove(mute)]
  },
  "cut link": (lab, node) => {
    const cut = (isCut: boolean) => () => lab.network.cutLink(getTestLabNode(lab.layout, node), isCut)
    return [cut(true), cut(false)]
  },
}

async function hasSession({ layout }: TestLab, node: string): Promise<boolean> {
  const { out } = await runProgram("birdc", [
    "-s",
    getControlSocketPath(layout),
    "show protocols",
    node.replace("-", ""),
  ])
  return out.includes("Established")
}

/** What a view says of each speaker, session and address. What it calls unknown is undefined. */
function listFacts({ nodes, sessions, services }: ViewModel): ReadonlyMap<string, string | undefined> {
  const unknown = nodes.flatMap(({ name, speaker }) => (speaker === "no-records" ? name : []))
  const describeSessions = (name: string) => {
    const own = sessions.filter(({ node }) => node === name)
    return own.some((one) => one.unknown)
      ? undefined
      : own
          .map(({ router, up }) => `${router} ${up}`)
          .sort()
          .join()
  }
  return new Map([
    ...nodes.map(
      ({ name, speaker }) => [name, unknown.includes(name) ? undefined : String(speaker === "ready")] as const,
    ),
    ...nodes.map(({ name }) => [`sessions of ${name}`, describeSessions(name)] as const),
    ...services.map(({ key, addresses, layer2, bgp }) => {
      const isUnknown = layer2.length > 0 ? unknown.includes(layer2[0] ?? "") : unknown.length > 0
      return [key, isUnknown ? undefined : `${addresses.join()} ${layer2.join()} ${bgp.join()}`] as const
    }),
  ])
}

test("the past of a new dashboard equals what the live view showed, or says unknown", async (t) => {
  t.timeout(600_000)
  const lab = await startTestLab(createLabLayout(`past${process.pid}`, 3), { report: () => undefined })
  t.teardown(() => lab.stop())
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  const [web, shop] = await Promise.all([actions.addService(lab, "web"), actions.addService(lab, "shop", "routed")])
  await actions.waitForArpReply(lab, web)
  await actions.waitForRoute(
    lab,
    `${shop}/32`,
    lab.layout.nodes.map(({ name }) => name),
  )
  const { random } = simulate(seed).environment("dice")
  const names = Object.keys(faults)
    .map((name) => ({ name, rank: random.u32() }))
    .sort((a, b) => a.rank - b.rank)

  await withCluster({ lab: lab.layout.name }, async (cluster) => {
    const options = {
      place: await selectCluster({ lab: lab.layout.name }),
      scope: {},
      installNamespace: systemNamespace,
    }
    const live = watchCluster(cluster, options, () => undefined)
    await pollUntil("waiting for the watches", 30_000, async () => live.isComplete())
    const record: { atMs: number; facts: ReturnType<typeof listFacts> }[] = []
    const sampling = setInterval(() => record.push({ atMs: Date.now(), facts: listFacts(live.model()) }), 500)
    try {
      for (const { name } of names.slice(0, isNightly ? undefined : 2)) {
        const node = lab.layout.nodes[random.u32() % 3]?.name ?? ""
        const [fail, mend] = faults[name]?.(lab, node) ?? []
        t.log(`${new Date().toISOString()} ${name}, ${node}`)
        await fail?.()
        await setTimeout(phaseMs)

        // The lab calls a Pod ready when its process starts. Until the speaker runs, the live view has its old sessions.
        const { length } = record
        await mend?.()
        await pollUntil("waiting for the node's session", 60_000, () => hasSession(lab, node))
        record.length = length
        await setTimeout(phaseMs)
      }
    } finally {
      clearInterval(sampling)
      await live.stop()
    }

    const later = watchCluster(cluster, options, () => undefined)
    t.teardown(() => later.stop())
    const isRead = async () =>
      later.isComplete() &&
      later.past.model(Date.now(), later.model()).nodes.every(({ speaker }) => speaker === "ready")
    await pollUntil("waiting for the histories", 60_000, isRead)
    const counts = { equal: 0, unknown: 0 }
    const endMs = (record.at(-1)?.atMs ?? 0) - calm.afterMs
    for (const { atMs, facts } of record.filter((one) => one.atMs < endMs)) {
      const around = record.filter((one) => one.atMs >= atMs - calm.beforeMs && one.atMs <= atMs + calm.afterMs)
      const past = listFacts(later.past.model(atMs, later.model()))
      for (const [subject, shown] of facts) {
        if (around.some((one) => one.facts.get(subject) !== shown) || atMs < (record[0]?.atMs ?? 0) + calm.beforeMs)
          continue
        const isUnknown = past.has(subject) && past.get(subject) === undefined
        counts[isUnknown ? "unknown" : "equal"]++
        if (!isUnknown) t.is(past.get(subject), shown, `${subject} at ${new Date(atMs).toISOString()}, seed ${seed}`)
      }
    }
    t.log(counts)
    t.true(counts.equal > counts.unknown)
  })
})
