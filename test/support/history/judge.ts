// Notes through faults which node answers the client and which routes two BIRDs have, and holds the dashboard to that.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import type { ExecutionContext } from "ava"
import { selectCluster, withCluster } from "../../../command/admin/connect/cluster.ts"
import { type WatchedCluster, watchCluster } from "../../../command/ui/model/cluster.ts"
import { splitService } from "../../../command/ui/model/parts.ts"
import type { ViewModel } from "../../../command/ui/model/view-model.ts"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout, type LabLayout, nodeAsn, routerAsn } from "../../../lab/layout.ts"
import { buildCustomResource, buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { defineRouterProgram, getControlSocketPath, readRouterRoutes } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { simulate } from "../../../supervision/simulator/environment.ts"
import { monotonicMs, probe } from "../lab/arp-watch.ts"
import { debugStatus } from "../lab/speaker-status.ts"
import { eventually, until } from "../until.ts"

const [reused, shared] = ["192.0.2.200", "192.0.2.201"]
/** `second` gets only IPv4, and `solo` goes only to it. */
const [shop4, shop6, solo] = ["198.51.100.1", "2001:db8:2::1", "198.51.100.65"]

/** The nodes by address, for layer 2 and for each router. Addresses without any are left out. */
type Facts = Readonly<Record<string, string>>

interface Stage {
  readonly lab: TestLab
  readonly routers: Readonly<Record<"router" | "second", LabLayout>>
}

/** What a fault takes away. The judges say who has the rest. */
interface Loss {
  readonly node?: string
  readonly router?: string
  readonly address?: string
}

interface Fault {
  readonly fail: () => Promise<unknown>
  readonly mend: () => Promise<unknown>
  readonly loss?: Loss
}

function defineService(name: string, ips: readonly string[], spec: object = {}): LabObject {
  const service = buildService(name, undefined, ips.length > 1)
  const annotations = { "metallb.io/loadBalancerIPs": ips.join(), "metallb.io/allow-shared-ip": ips.join() }
  return {
    ...service,
    metadata: { ...service.metadata, annotations },
    spec: { ...(service["spec"] as object), ...spec },
  }
}

const web = defineService("web", [reused])
const idle = defineService("idle", [reused], { selector: {} })
const sharer = defineService("sharer", [shared], { ports: [{ name: "other", port: 81, targetPort: 80 }] })

const faults = {
  "a router ends its sessions": ({ routers }) => {
    const birdc = (verb: string) => () =>
      runProgram("birdc", ["-s", getControlSocketPath(routers.second), `${verb} "node*"`])
    return { fail: birdc("disable"), mend: birdc("enable"), loss: { router: "second" } }
  },
  "one of two sharers is deleted": ({ lab }) => ({
    fail: () => lab.kube.remove(sharer),
    mend: () => lab.kube.apply(sharer),
  }),
  "an address passes to a Service without endpoints": ({ lab }) => ({
    fail: () => lab.kube.remove(web).then(() => lab.kube.apply(idle)),
    mend: () => lab.kube.remove(idle).then(() => lab.kube.apply(web)),
    loss: { address: reused },
  }),
  "gossip is cut": ({ lab }, node) => {
    const cut = (isCut: boolean) => lab.network.cutGossip(getTestLabNode(lab.layout, node), isCut)
    const count = (speakers: number) =>
      pollUntil("waiting for gossip", 120_000, async () => (await debugStatus(lab, node))?.speakers === speakers)
    return {
      fail: () => cut(true).then(() => count(1)),
      mend: () => cut(false).then(() => count(lab.layout.nodes.length)),
    }
  },
  "a link is cut": ({ lab }, node) => {
    const cut = (isCut: boolean) => () => lab.network.cutLink(getTestLabNode(lab.layout, node), isCut)
    return { fail: cut(true), mend: cut(false), loss: { node } }
  },
  "a node loses power": ({ lab }, node) => ({
    fail: () => actions.powerOff(lab, node),
    mend: () => actions.powerOn(lab, node),
    loss: { node },
  }),
} as const satisfies Record<string, (stage: Stage, node: string) => Fault>

export type FaultName = keyof typeof faults

/** These settle within seconds. */
export const quickFaults: readonly FaultName[] = [
  "a router ends its sessions",
  "one of two sharers is deleted",
  "an address passes to a Service without endpoints",
]

/** Draws from a seed. */
export function createDice(seed: number) {
  const { random } = simulate(seed).environment("dice")
  const shuffle = <T>(items: readonly T[]): readonly T[] =>
    items
      .map((item) => ({ item, rank: random.u32() }))
      .sort((a, b) => a.rank - b.rank)
      .map(({ item }) => item)
  return { shuffle, pick: <T>(items: readonly T[]): T => shuffle(items)[0] as T }
}

/** The command reads a lab's kubeconfig once in a process, so each lab needs its own name. */
let labs = 0

async function startStage(t: ExecutionContext, nodes: number): Promise<Stage> {
  const lab = await startTestLab(createLabLayout(`judge${process.pid}-${labs++}`, nodes), { report: () => undefined })
  t.teardown(() => lab.stop())
  const second = { ...lab.layout, router: lab.layout.client, directory: `${lab.layout.directory}/second` }
  fs.mkdirSync(second.directory)
  lab.processes.start({ ...defineRouterProgram(second), name: "second" })

  const objects = [
    // With graceful restart, a router keeps routes of which no speaker knows.
    ...buildLabConfiguration(lab.layout, true, false),
    buildCustomResource("v1beta2", "BGPPeer", "second", {
      myASN: nodeAsn,
      peerASN: routerAsn,
      peerAddress: second.router.address,
    }),
    buildCustomResource("v1beta1", "IPAddressPool", "solo", { addresses: ["198.51.100.64/28"] }),
    buildCustomResource("v1beta1", "BGPAdvertisement", "solo", { ipAddressPools: ["solo"], peers: ["second"] }),
    web,
    sharer,
    defineService("main", [shared]),
    defineService("shop", [shop4, shop6]),
    defineService("solo", [solo]),
  ]
  for (const object of objects) await lab.kube.apply(object)
  await actions.waitForConvergence(lab)
  return { lab, routers: { router: lab.layout, second } }
}

async function askJudges({ lab, routers }: Stage): Promise<Facts> {
  const { client, nodes } = lab.layout
  const answers = [reused, shared].map(async (ip) => {
    const { out } = await runProgram("ip", `netns exec ${client.namespace} arping -C 1 -w 1 -i eth0 ${ip}`.split(" "))
    const mac = /(?:[\da-f]{2}:){5}[\da-f]{2}/.exec(out.toLowerCase())?.[0]
    return mac === undefined ? [] : [[ip, lab.macs.get(mac) ?? mac] as const]
  })
  const routes = Object.entries(routers).map(async ([name, layout]) =>
    (await readRouterRoutes(layout)).map(({ prefix, nextHops }) => {
      const senders = nodes.filter(({ address, address6 }) => nextHops.includes(address) || nextHops.includes(address6))
      return [`${prefix.split("/")[0]} at ${name}`, senders.map((node) => node.name).join()] as const
    }),
  )
  return Object.fromEntries((await Promise.all([...answers, ...routes])).flat())
}

/** Returns true if the judges find all that the loss leaves, and nothing else. */
function isOver(facts: Facts, { layout }: TestLab, loss: Loss): boolean {
  const left = layout.nodes.flatMap(({ name }) => (name === loss.node ? [] : name))
  const answered = [reused, shared].filter((ip) => ip !== loss.address)
  const routes = [`${shop4} at router`, `${shop6} at router`, `${shop4} at second`, `${solo} at second`].filter(
    (key) => !key.endsWith(` at ${loss.router}`),
  )
  return (
    Object.keys(facts).length === answered.length + routes.length &&
    answered.every((ip) => left.includes(facts[ip] ?? "")) &&
    routes.every((key) => facts[key] === left.join())
  )
}

/** Reads a view as the map draws it. */
function readView({ services, sessions }: ViewModel): Facts {
  const isUp = (node: string, router: string) =>
    sessions.some((one) => one.up && one.node === node && one.router === router)
  const facts = services
    .flatMap(splitService)
    .flatMap(({ addresses, layer2, bgp, routers = ["router", "second"] }) =>
      addresses.flatMap((ip) => [
        [ip, layer2.join()] as const,
        ...routers.map((router) => [`${ip} at ${router}`, bgp.filter((node) => isUp(node, router)).join()] as const),
      ]),
    )
  return Object.fromEntries(facts.filter(([, nodes]) => nodes !== ""))
}

const listFailed = ({ nodes }: ViewModel): readonly string[] =>
  nodes.flatMap(({ name, speaker }) => (speaker === "ready" ? [] : name))

/** A moment is settled if nothing has changed for this long before and after it. */
const calmMs = 500

export interface Trial {
  readonly nodes: number
  readonly faults: readonly FaultName[]
  readonly dice: ReturnType<typeof createDice>
  /** If true, the last fault stays. */
  readonly isCutShort?: boolean
}

/** Compares each settled moment with the live view, and afterwards with the past of a new dashboard. */
export async function judgeDashboard(t: ExecutionContext, trial: Trial): Promise<void> {
  const stage = await startStage(t, trial.nodes)
  const { lab } = stage
  const clients = [reused, shared].map((ip) => probe(lab, ip))
  t.teardown(() => clients.forEach((client) => void client.stop()))
  const moments: { readonly title: string; readonly atMs: number; readonly facts: Facts; readonly loss: Loss }[] = []

  async function settle(title: string, loss: Loss, live: WatchedCluster): Promise<void> {
    // Until the speakers have a verdict about a node, each one's records say only what it believes.
    await eventually(
      t,
      async (t) => t.deepEqual(listFailed(live.model()), loss.node ? [loss.node] : [], title),
      120_000,
    )
    let facts: Facts = {}
    async function noteMoment(): Promise<boolean> {
      facts = await askJudges(stage)
      if (!isOver(facts, lab, loss)) return false
      const [sinceMs, atMs] = [monotonicMs(), Date.now() + calmMs]
      await setTimeout(2 * calmMs)
      const isSame = isDeepStrictEqual(await askJudges(stage), facts)
      if (!isSame || clients.some(({ changes }) => (changes.at(-1)?.atMs ?? 0) > sinceMs)) return false
      moments.push({ title, atMs, facts, loss })
      return true
    }
    await until(noteMoment, () => `${title}: the judges find ${JSON.stringify(facts)}`, 120_000)
    await eventually(t, async (t) => t.deepEqual(readView(live.model()), await askJudges(stage), `live: ${title}`))
  }

  await withCluster({ lab: lab.layout.name }, async (cluster) => {
    const options = {
      place: await selectCluster({ lab: lab.layout.name }),
      scope: {},
      installNamespace: systemNamespace,
    }
    async function watch(use: (watched: WatchedCluster) => Promise<void>): Promise<void> {
      const watched = watchCluster(cluster, options, () => undefined)
      await pollUntil("waiting for the watches", 60_000, async () => watched.isComplete())
        .then(() => use(watched))
        .finally(watched.stop)
    }

    await watch(async (live) => {
      await settle("at first", {}, live)
      for (const [i, name] of trial.faults.entries()) {
        const node = trial.dice.pick(lab.layout.nodes).name
        const { fail, mend, loss = {} }: Fault = faults[name](stage, node)
        t.log(`${new Date().toISOString()} ${name}, ${node}`)
        await fail()
        await settle(name, loss, live)
        if (trial.isCutShort && i === trial.faults.length - 1) break
        await mend()
        await settle(`after ${name}`, {}, live)
      }
    })

    await watch(async ({ past, model }) => {
      const daemons = () => new Set(past.entries().map(({ by }) => by)).size
      await pollUntil("waiting for the histories", 60_000, async () => daemons() > trial.nodes)
      const known = moments
        .map((moment) => ({ ...moment, view: past.model(moment.atMs, model()) }))
        .filter(({ view }) => view.nodes.every(({ speaker }) => speaker !== "no-records"))
      for (const { title, atMs, facts, loss, view } of known) {
        const message = `past: ${title}, at ${new Date(atMs).toISOString()}`
        t.deepEqual(readView(view), facts, message)
        t.deepEqual(listFailed(view), loss.node ? [loss.node] : [], message)
      }
      t.log(`${known.length} of ${moments.length} moments are known`)
      t.true(known.length >= 0.9 * moments.length)
    })
  })
}
