// Notes through faults which node answers the client and which routes two BIRDs have, and holds the dashboard to that.
import fs from "node:fs"
import { setTimeout } from "node:timers/promises"
import { isDeepStrictEqual } from "node:util"
import { selectCluster, withCluster } from "../../../command/admin/connect/cluster.ts"
import { type WatchedCluster, watchCluster } from "../../../command/ui/model/cluster.ts"
import { splitService } from "../../../command/ui/model/parts.ts"
import type { ViewModel } from "../../../command/ui/model/view-model.ts"
import type { LabObject } from "../../../lab/kube.ts"
import type { TestLab } from "../../../lab/lab.ts"
import { type LabLayout, nodeAsn, routerAsn } from "../../../lab/layout.ts"
import { buildCustomResource, buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { defineRouterProgram, getControlSocketPath, readRouterRoutes } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { monotonicMs, probe } from "../lab/arp-watch.ts"
import { until } from "../until.ts"

const [reused, shared] = ["192.0.2.200", "192.0.2.201"]
/** `second` gets only IPv4, and `solo` goes only to it. */
const [shop4, shop6, solo] = ["198.51.100.1", "2001:db8:2::1", "198.51.100.65"]

/** The nodes by address, for layer 2 and for each router. Addresses without any are left out. */
type Facts = Readonly<Record<string, string>>

/** A lab or a real cluster. */
export interface Stage extends Pick<TestLab, "layout" | "macs" | "processes"> {
  readonly place: { readonly lab: string } | { readonly kubeconfig: string }
  readonly apply: (object: LabObject) => Promise<unknown>
  readonly remove: (object: LabObject) => Promise<unknown>
  readonly log: (line: string) => void
}

/** The second router runs on the client. */
const listRouters = ({ layout }: Stage): Readonly<Record<"router" | "second", LabLayout>> => ({
  router: layout,
  second: { ...layout, router: layout.client, directory: `${layout.directory}/second` },
})

/** What a fault takes away. The judges say who has the rest. */
interface Loss {
  readonly node?: string
  readonly router?: string
  readonly address?: string
}

export interface Fault {
  readonly title: string
  readonly fail: () => Promise<unknown>
  /** Absent if the fault stays, or ends by itself. */
  readonly mend?: () => Promise<unknown>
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

export function endSessions(stage: Stage): Fault {
  const birdc = (verb: string) => () =>
    runProgram("birdc", ["-s", getControlSocketPath(listRouters(stage).second), `${verb} "node*"`])
  const title = "a router ends its sessions"
  return { title, fail: birdc("disable"), mend: birdc("enable"), loss: { router: "second" } }
}

export const deleteSharer = ({ apply, remove }: Stage): Fault => ({
  title: "one of two sharers is deleted",
  fail: () => remove(sharer),
  mend: () => apply(sharer),
})

export const reuseAddress = ({ apply, remove }: Stage): Fault => ({
  title: "an address passes to a Service without endpoints",
  fail: () => remove(web).then(() => apply(idle)),
  mend: () => remove(idle).then(() => apply(web)),
  loss: { address: reused },
})

export function cutLink({ layout }: Stage, node: string): Fault {
  const set = (state: string) => () => runProgram("ip", ["-n", layout.switch.namespace, "link", "set", node, state])
  return { title: `the link of ${node} is cut`, fail: set("down"), mend: set("up"), loss: { node } }
}

/** Starts the second router, and applies the configuration and the Services. */
export async function setStage(stage: Stage): Promise<void> {
  const { second } = listRouters(stage)
  fs.mkdirSync(second.directory)
  stage.processes.start({ ...defineRouterProgram(second), name: "second" })

  const objects = [
    // With graceful restart, a router keeps routes of which no speaker knows.
    ...buildLabConfiguration(stage.layout, true, false),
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
  for (const object of objects) await stage.apply(object)
}

async function askJudges(stage: Stage): Promise<Facts> {
  const { client, nodes } = stage.layout
  const answers = [reused, shared].map(async (ip) => {
    const { out } = await runProgram("ip", `netns exec ${client.namespace} arping -C 1 -w 1 -i eth0 ${ip}`.split(" "))
    const mac = /(?:[\da-f]{2}:){5}[\da-f]{2}/.exec(out.toLowerCase())?.[0]
    return mac === undefined ? [] : [[ip, stage.macs.get(mac) ?? mac] as const]
  })
  const routes = Object.entries(listRouters(stage)).map(async ([name, layout]) =>
    (await readRouterRoutes(layout)).map(({ prefix, nextHops }) => {
      const senders = nodes.filter(({ address, address6 }) => nextHops.includes(address) || nextHops.includes(address6))
      return [`${prefix.split("/")[0]} at ${name}`, senders.map((node) => node.name).join()] as const
    }),
  )
  return Object.fromEntries((await Promise.all([...answers, ...routes])).flat())
}

/** Returns true if the judges find all that the loss leaves, and nothing else. */
function isOver(facts: Facts, { layout }: Stage, loss: Loss): boolean {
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

/** A settled moment, as the judges or the dashboard tell it. */
interface Testimony {
  readonly title: string
  readonly atMs: number
  readonly facts: Facts
  readonly failed: readonly string[]
}

/** `shown` must equal `truth`. Both have only the moments that the dashboard knows. */
export interface Verdict {
  readonly shown: readonly Testimony[]
  readonly truth: readonly Testimony[]
  /** Whether at most a tenth of the moments are unknown. */
  readonly isKnown: boolean
}

/**
 * Causes the faults, and afterwards asks a new dashboard about each settled moment.
 * @throws {Error} if the live view does not come to agree with the judges.
 */
export async function judgeDashboard(stage: Stage, faults: readonly Fault[]): Promise<Verdict> {
  const { layout, place, log } = stage
  const clients = [reused, shared].map((ip) => probe(stage, ip))
  const moments: Testimony[] = []

  async function settle(title: string, loss: Loss, live: WatchedCluster): Promise<void> {
    const failed = loss.node ? [loss.node] : []
    // Until the speakers have a verdict about a node, each one's records say only what it believes.
    await until(
      () => isDeepStrictEqual(listFailed(live.model()), failed),
      () => `${title}: the live view has these nodes as failed: ${JSON.stringify(listFailed(live.model()))}`,
      120_000,
    )
    let facts: Facts = {}
    async function noteMoment(): Promise<boolean> {
      facts = await askJudges(stage)
      if (!isOver(facts, stage, loss)) return false
      const [sinceMs, atMs] = [monotonicMs(), Date.now() + calmMs]
      await setTimeout(2 * calmMs)
      const isSame = isDeepStrictEqual(await askJudges(stage), facts)
      if (!isSame || clients.some(({ changes }) => (changes.at(-1)?.atMs ?? 0) > sinceMs)) return false
      moments.push({ title, atMs, facts, failed })
      return true
    }
    await until(noteMoment, () => `${title}: the judges find ${JSON.stringify(facts)}`, 120_000)
    await until(
      async () => isDeepStrictEqual((facts = await askJudges(stage)), readView(live.model())),
      () => `${title}: the live view has ${JSON.stringify(readView(live.model()))}, not ${JSON.stringify(facts)}`,
    )
  }

  async function causeFaults(live: WatchedCluster): Promise<void> {
    await settle("at first", {}, live)
    for (const { title, fail, mend, loss = {} } of faults) {
      log(`${new Date().toISOString()} ${title}`)
      await fail()
      await settle(title, loss, live)
      await mend?.().then(() => settle(`after ${title}`, {}, live))
    }
  }

  async function readPast({ past, model }: WatchedCluster): Promise<Verdict> {
    await pollUntil("waiting for the histories", 60_000, async () => {
      const daemons = new Set(past.entries().map(({ by }) => by))
      return daemons.size > layout.nodes.length && layout.nodes.every(({ name }) => daemons.has(name))
    })
    const known = moments
      .map((truth) => ({ truth, view: past.model(truth.atMs, model()) }))
      .filter(({ view }) => view.nodes.every(({ speaker }) => speaker !== "no-records"))
    log(`${known.length} of ${moments.length} moments are known`)
    return {
      shown: known.map(({ truth, view }) => ({ ...truth, facts: readView(view), failed: listFailed(view) })),
      truth: known.map(({ truth }) => truth),
      isKnown: known.length >= 0.9 * moments.length,
    }
  }

  return withCluster(place, async (cluster) => {
    const options = { place: await selectCluster(place), scope: {}, installNamespace: systemNamespace }
    function watch<T>(use: (watched: WatchedCluster) => Promise<T>): Promise<T> {
      const watched = watchCluster(cluster, options, () => undefined)
      return pollUntil("waiting for the watches", 60_000, async () => watched.isComplete())
        .then(() => use(watched))
        .finally(watched.stop)
    }
    await watch(causeFaults)
    return watch(readPast)
  }).finally(() => clients.forEach((client) => void client.stop()))
}
