// The Reachable condition of a Service whose ARP replies are dropped.
import test from "ava"
import { noLog } from "../../../../common/log.ts"
import { reachableCondition } from "../../../../decisions/service-conditions.ts"
import { serviceConditionsActor } from "../../../../actors/service-conditions/service-conditions.ts"
import { decodeArpClaim } from "../../../../protocols/arp/claim.ts"
import { startActorSystem } from "../../../../supervision/system.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import { endpoints, ip } from "../../../support/announcer/objects.ts"
import { type Cluster, cluster as speakers, type Options, web } from "../../../support/liveness/cluster.ts"
import { put } from "../../../support/speaker/harness.ts"

const key = "default/web-0"

/** Simulates a switch port that passes only packets for the host's own address, while `guards` returns true. */
function behindGuard(environment: Environment, guards: () => boolean): Environment {
  return {
    ...environment,
    packets: {
      ...environment.packets,
      open(options, on) {
        const opened = environment.packets.open(options, on)
        if (!opened.ok) return opened
        const { value } = opened
        const isForged = (frame: Uint8Array): boolean => {
          const claim = decodeArpClaim(frame)
          return claim.ok && claim.value.ip.startsWith("192.0.2.")
        }
        const send: typeof value.send = (frame) =>
          guards() && isForged(frame) ? { ok: true, value: undefined } : value.send(frame)
        return { ok: true, value: Object.assign(Object.create(value) as typeof value, { send }) }
      },
    },
  }
}

function cluster(seed: number, options?: Options) {
  let guarded = false
  const it = speakers(seed, {
    environmentOf: (host, environment) => (host === "charlie" ? behindGuard(environment, () => guarded) : environment),
    ...options,
  })
  const environment = it.sim.environment("controller", { addresses: ["10.0.0.200"] })
  const system = startActorSystem({ name: "controller", environment, log: noLog })
  system.spawn({ id: "service-conditions", actor: serviceConditionsActor, config: { api: it.api } })
  return { ...it, guard: (on: boolean) => void (guarded = on) }
}
const condition = ({ api }: Pick<Cluster, "api">, service = key) =>
  api.services.get(service)?.conditions?.[reachableCondition.type]
const events = ({ api }: Pick<Cluster, "api">) => api.events.filter(({ reason }) => reason === reachableCondition.event)
const lost = `${key} does not answer at 192.0.2.10: the ARP replies from charlie are probably lost in transit`

test("lost replies set the condition, and recovery clears it", async (t) => {
  const it = cluster(1)
  // No other node can take the address.
  put(it.api, "web-0", web, { externalTrafficPolicy: "Local" })
  it.api.putEndpoints({ ...endpoints("charlie"), key })
  await it.settled()
  await it.answeredBy("charlie", 1000)
  await it.sim.runFor(60_000)
  t.is(condition(it), undefined)
  it.guard(true)
  await it.sim.runFor(15_000)
  t.is(condition(it), undefined, "it may be a failover")
  await it.sim.runFor(30_000)
  t.deepEqual(condition(it), { status: "False", reason: "NoReply", message: lost })
  await it.sim.runFor(50_000)
  t.deepEqual(
    condition(it),
    { status: "False", reason: "RepliesLost", message: lost.replace("probably ", "") },
    "the node itself has reported that it replies",
  )
  t.deepEqual(
    events(it).map(({ message }) => message),
    [lost],
    "reported once",
  )
  it.guard(false)
  await it.sim.runFor(20_000)
  t.like(condition(it), { status: "True" })
})

test("replies are lost from the beginning, for many addresses", async (t) => {
  const it = cluster(2, { addresses: Array.from({ length: 60 }, (_, i) => ip(`192.0.2.${10 + i}`)) })
  it.guard(true)
  await it.settled()
  await it.sim.runFor(10_000)
  const leaders = new Map(
    it.api.serviceStatusSets.flatMap(({ kind, nodeName, services }) =>
      kind === "layer2" ? [[nodeName, [...services.keys()].toSorted()] as const] : [],
    ),
  )
  await it.sim.runFor(50_000)
  const concerned = [...it.api.services.keys()].filter((service) => condition(it, service)?.status === "False")
  // The node gives its addresses up before each has been checked.
  t.deepEqual(
    concerned.filter((service) => leaders.get("charlie")?.includes(service) !== true),
    [],
  )
  t.true(concerned.length > 10)
})

test("restarts and failures of speakers set no condition", async (t) => {
  const it = cluster(3, {
    addresses: [ip("192.0.2.10"), ip("192.0.2.11"), ip("192.0.2.12"), ip("192.0.2.13")],
    loss: 0.02,
  })
  await it.settled()
  for (const name of it.hosts) {
    await it.shutDown(name)
    await it.sim.runFor(15_000)
    it.start(name)
    await it.sim.runFor(40_000)
  }
  for (const name of it.hosts) {
    it.sim.network.killProcess(name)
    await it.sim.runFor(45_000)
    it.start(name)
    await it.sim.runFor(45_000)
  }
  t.deepEqual(it.api.conditionSets, [])
  t.deepEqual(events(it), [])
})
