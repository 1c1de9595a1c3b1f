import type { Log } from "../../../common/log.ts"
import { layer2Actor, type Layer2Config, type Layer2Message } from "../../../actors/layer2/layer2.ts"
import type { Layer2Command } from "../../../actors/layer2/messages.ts"
import type { DrainStatus } from "../../../actors/announcer/drain-messages.ts"
import type { SpeakerMetrics, SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { type SpeakerConfig, type SpeakerMessage, speakerActor } from "../../../actors/speaker.ts"
import { gossipActor } from "../../../cluster/gossip.ts"
import { defaultDetectionMs, defaultRestartMs, minDetectionMs } from "../../../cluster/liveness/settings.ts"
import { type GossipCommand, type Member, type MembersUpdate, membersTopic } from "../../../cluster/messages.ts"
import { nodeMetaVersion } from "../../../cluster/node-meta.ts"
import { buildArpRequestFrame, decodeArpClaim } from "../../../protocols/arp/claim.ts"
import { buildGratuitousArpFrames } from "../../../protocols/arp/gratuitous.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { ParsedNode } from "../../../config/objects.ts"
import type { Actor, ThreadEntry } from "../../../supervision/actor.ts"
import { simulate, type SimulatedInterface } from "../../../supervision/simulator/environment.ts"
import type { ActorRef } from "../../../supervision/reference.ts"
import { createActorRef, startActorSystem, type ActorSystem } from "../../../supervision/system.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { ip, node } from "../announcer/objects.ts"
import { plain, pods, put } from "../speaker/harness.ts"
import { poolNamed } from "../configuration.ts"
import { MemoryClusterApi } from "../memory-cluster-api.ts"
import { followMembers } from "../gossip/members.ts"

/**
 * Runs whole speakers on simulated machines, with real gossip, announcer and layer 2 actors. They share one segment with an
 * ARP client.
 */
const named = ["alpha", "bravo", "charlie", "delta", "echo"]
export const hostNames = (size: number): readonly string[] =>
  Array.from({ length: size }, (_, i) => named[i] ?? `node-${String(i + 1).padStart(2, "0")}`)
/** With alpha, bravo and charlie, the leader is charlie and the standby is bravo. */
export const web = ip("192.0.2.10")
const pool6 = "2001:db8::/112"

interface Line {
  readonly atMs: number
  readonly host: string
  readonly fields: Readonly<Record<string, unknown>>
}

export interface Options {
  readonly hosts?: number
  readonly loss?: number
  readonly addresses?: readonly Ip[]
  /** Hosts whose speaker behaves like MetalLB's, without node meta or heartbeats. */
  readonly plainHosts?: readonly string[]
  readonly liveness?: boolean
  readonly detectionMs?: number
  readonly restartMs?: number
  /** If false, gossip is off and every node of the cluster is a candidate. */
  readonly gossip?: boolean
  /** Speakers report silent nodes. */
  readonly nodeWatch?: true
  readonly nat?: SpeakerConfig["nat"]
  /** The hosts have link-local addresses, and there is an IPv6 pool. */
  readonly ipv6?: boolean
  /** Wraps the simulator's environment for a host. */
  readonly environmentOf?: (host: string, environment: Environment) => Environment
  /** The value of `troupe.dev/election-policy` on the L2Advertisement. */
  readonly policy?: string
  /** Further addresses of a host's interface. */
  readonly extra?: Readonly<Record<string, readonly string[]>>
  /** Returns the second interface of the host with this number, counted from 1. */
  readonly secondInterface?: (host: number) => SimulatedInterface
  readonly layer2?: Layer2Config
  /** How long the layer 2 thread of a host takes to start. */
  readonly layer2LoadMs?: Readonly<Record<string, number>>
  /** The interfaces that the L2Advertisement names. */
  readonly interfaces?: readonly string[]
  /** Returns further settings of the host's speaker. */
  readonly speakerOf?: (host: string) => Partial<SpeakerConfig>
  /** Further threads of each speaker. */
  readonly threads?: Partial<SpeakerConfig["threads"]>
  /** Returns the host's gossip key. Hosts with different keys form separate rings. */
  readonly keyOf?: (host: string) => string
  /** Receives each member list of a host's gossip. */
  readonly onMembers?: (host: string, members: readonly Member[]) => void
  /** Returns each speaker's witness, which uses the simulation's clock. */
  readonly witness?: (nowMs: () => number) => SpeakerConfig["witness"]
}

export function cluster(seed: number, { hosts: size = 3, loss = 0, addresses = [web], ...options }: Options = {}) {
  const { detectionMs = defaultDetectionMs, restartMs = defaultRestartMs } = options
  const hosts = hostNames(size)
  const sim = simulate(seed, { network: { loss } })
  const api = new MemoryClusterApi()
  const addressOf = (host: string) => `10.0.0.${hosts.indexOf(host) + 1}`
  const nodeOf = (host: string, over: Partial<ParsedNode> = {}) =>
    node(host, { internalIPs: [ip(addressOf(host))], ...over })
  for (const host of hosts) api.putNode(nodeOf(host))
  const addressesOf = (host: string) => [
    addressOf(host),
    ...(options.ipv6 === true ? [`fe80::${hosts.indexOf(host) + 1}`] : []),
    ...(options.extra?.[host] ?? []),
  ]

  const annotations = options.policy === undefined ? {} : { "troupe.dev/election-policy": options.policy }
  const l2Advertisements = plain.l2Advertisements.map((each) => ({
    ...each,
    annotations,
    spec: omitUndefined({ ...each.spec, interfaces: options.interfaces }),
  }))
  const pools = [poolNamed("first", { addresses: ["192.0.2.0/24", ...(options.ipv6 === true ? [pool6] : [])] })]
  api.configure({ ...plain, pools, l2Advertisements })
  const witness = options.witness?.(() => sim.nowMs())
  api.putSpeakerPods(pods(...hosts.map(addressOf)))
  for (const [i, address] of addresses.entries()) put(api, `web-${i}`, address)

  const lines: Line[] = []
  const systems = new Map<string, ActorSystem>()
  const macs = new Map<string, string>()
  const cut = new Set<string>()

  const start = (host: string) => {
    const first = { name: "eth0", segment: "lan", addresses: addressesOf(host) }
    const second = options.secondInterface?.(hosts.indexOf(host) + 1)
    const bare = sim.environment(host, { addresses: first.addresses, interfaces: second ? [first, second] : [first] })
    const environment = options.environmentOf?.(host, bare) ?? bare
    const links = environment.packets.interfaces()
    const mac = links.ok ? formatMac(links.value[0]?.mac ?? new Uint8Array()) : ""
    macs.set(mac, host)

    const log = logTo((fields) => lines.push({ atMs: sim.nowMs(), host, fields }))
    const system = startActorSystem({
      name: host,
      environment: cutOff(environment, (to) => cut.has(host) || [...cut].some((other) => addressOf(other) === to)),
      log,
    })
    systems.set(host, system)

    const liveness = options.liveness !== false && options.plainHosts?.includes(host) !== true
    const gossip: ThreadEntry<GossipCommand> = {
      kind: "inline",
      actor: gossipActor,
      config: omitUndefined({
        name: host,
        bindAddress: addressOf(host),
        bindPort: 7946,
        profile: "lan",
        isSilentUntilPeers: true,
        secretKey: options.keyOf?.(host),
        ...(liveness ? { nodeMeta: { version: nodeMetaVersion, macs: [] } } : {}),
      }),
    }

    const actor = layer2Actor as unknown as Actor<unknown, unknown, Layer2Message>
    const loadMs = options.layer2LoadMs?.[host] ?? 0
    const startLate: typeof actor.start = async (config, context) => {
      await new Promise<void>((resolve) =>
        environment.timers.after(loadMs, (): undefined => {
          resolve()
        }),
      )
      return actor.start(config, context)
    }
    const layer2: ThreadEntry<Layer2Command> = {
      kind: "inline",
      actor: loadMs === 0 ? actor : { ...actor, start: startLate },
      config: options.layer2 ?? {},
    }

    system.spawn({
      id: "speaker",
      actor: speakerActor,
      config: omitUndefined({
        nodeName: host,
        api,
        memberlistLabels: "component=speaker",
        ...options.speakerOf?.(host),
        witness,
        nodeWatch: options.nodeWatch && { gossipPort: 7946 },
        nat: options.nat,
        threads: {
          ...(options.gossip === false ? {} : { gossip }),
          layer2,
          bgp: { kind: "inline", actor: idle, config: undefined },
          ...options.threads,
        },
        ...(options.plainHosts?.includes(host) === true
          ? {}
          : { livenessConfig: { liveness, conflictPolicy: "defend", detectionMs, restartMs } }),
      }),
    })

    const { onMembers } = options
    const listMembers = followMembers()
    if (onMembers !== undefined)
      system.spawn({ id: "observer", actor: observer, config: (message) => onMembers(host, listMembers(message)) })
  }

  const clientEnvironment = sim.environment("client", { addresses: ["10.0.0.100"] })
  const client = clientOn(clientEnvironment, macs)

  const status = async (host: string, from = ""): Promise<SpeakerStatus | undefined> => {
    const pending = systems
      .get(host)
      ?.ask<SpeakerMessage, SpeakerStatus>(
        createActorRef<SpeakerMessage>("/speaker"),
        (replyTo) => ({ kind: "status", query: { continue: from }, replyTo }),
        1000,
      )
    const answer = pending && (await sim.settle(pending, { withinMs: 2000 }))
    if (answer?.ok !== true) return undefined
    if (answer.value.continue === undefined) return answer.value
    const rest = await status(host, answer.value.continue)
    return rest && { ...rest, services: [...answer.value.services, ...rest.services] }
  }

  const drain = (host: string, drained: boolean): void =>
    systems.get(host)?.send(createActorRef<SpeakerMessage>("/speaker"), { kind: "drain", isDrained: drained })
  const drainStatus = async (host: string): Promise<DrainStatus> => {
    const make = (replyTo: ActorRef<DrainStatus>): SpeakerMessage => ({ kind: "drain-status", replyTo })
    const pending = systems.get(host)?.ask(createActorRef<SpeakerMessage>("/speaker"), make, 1000)
    const answer = pending && (await sim.settle(pending, { withinMs: 2000 }))
    if (answer?.ok !== true) throw new Error(`${host} reports no drain status`)
    return answer.value
  }

  const metrics = async (host: string): Promise<SpeakerMetrics | undefined> => {
    const pending = systems
      .get(host)
      ?.ask<SpeakerMessage, SpeakerMetrics>(
        createActorRef<SpeakerMessage>("/speaker"),
        (replyTo) => ({ kind: "metrics", replyTo }),
        1000,
      )
    const answer = pending && (await sim.settle(pending, { withinMs: 2000 }))
    return answer?.ok === true ? answer.value : undefined
  }

  /** Shuts the speaker down gracefully, and resolves when it has exited. The caller must advance virtual time. */
  const leave = async (host: string, isRestart = false): Promise<void> => {
    const system = systems.get(host)
    if (system === undefined) throw new Error(`${host} does not run`)
    await system.ask<SpeakerMessage, { readonly kind: "shut-down" }>(
      createActorRef<SpeakerMessage>("/speaker"),
      (replyTo) => ({ kind: "shutdown", isRestart, replyTo }),
      3000,
    )
    sim.network.killProcess(host)
  }
  const shutDown = (host: string): Promise<void> => sim.settle(leave(host), { withinMs: 4000 })

  return {
    sim,
    metrics,
    leave,
    drain,
    drainStatus,
    sharePorts(host: string) {
      systems.get(host)?.send(createActorRef<SpeakerMessage>("/speaker"), { kind: "bfd-ports", sharesPorts: true })
    },
    rotateKey(host: string, key: string) {
      const keyring = { active: [new TextEncoder().encode(key)], retired: [] }
      systems.get(host)?.send(createActorRef<SpeakerMessage>("/speaker"), { kind: "keyring", keyring })
    },
    nodeOf,
    shutDown,
    snapshot: (host: string) => systems.get(host)?.snapshot(),
    systemOf(host: string): ActorSystem {
      const system = systems.get(host)
      if (system === undefined) throw new Error(`${host} does not run`)
      return system
    },
    killActor: async (host: string, path: string) => (await systems.get(host)?.kill(path)) === true,
    api,
    hosts,
    /** Host names by MAC. */
    macs,
    lines,
    random: clientEnvironment.random,
    client,
    start,
    status,
    addressOf,
    /** Blocks the host's gossip in both directions. Frames still pass. */
    cutGossip: (host: string) => void cut.add(host),
    mendGossip: () => cut.clear(),
    logged: (event: string) => lines.filter(({ fields }) => fields["event"] === event),

    /** Waits until all speakers are up, have joined the ring and are monitoring. */
    async settled() {
      for (const host of hosts) start(host)
      await sim.runFor(6000)
    },

    /** Sends requests until only `host` answers for the address. Returns the elapsed time. */
    async answeredBy(host: string, withinMs: number, address = web): Promise<number> {
      const fromMs = sim.nowMs()
      while (sim.nowMs() - fromMs < withinMs) {
        const answers = await client.resolve(address, sim)
        if (answers.length === 1 && answers[0] === host) return sim.nowMs() - fromMs
      }
      throw new Error(`seed ${seed}: ${host} did not answer for ${address} within ${withinMs} ms`)
    },
  }
}

/** The fastest failover: the addresses of a killed speaker move at once. */
export const quick = { detectionMs: minDetectionMs, restartMs: 0 }
export const quickCluster = (seed: number, options: Options = {}) => cluster(seed, { ...quick, ...options })

export type Cluster = ReturnType<typeof cluster>

type OnMembers = (message: MembersUpdate) => void

const observer: Actor<OnMembers, OnMembers, MembersUpdate> = {
  kind: "observer",
  start(onMembers, context) {
    context.subscribe(membersTopic)
    return onMembers
  },
  receive(onMembers, message) {
    onMembers(message)
    return onMembers
  },
}

const idle: Actor<unknown, unknown, { readonly kind: string }> = {
  kind: "idle",
  start: () => undefined,
  receive(state, message, context) {
    if ("replyTo" in message) context.send(message.replyTo as ReturnType<typeof createActorRef>, { kind: "shut-down" })
    return state
  },
}

/** Returns an environment with a firewall between the gossip port and the matching addresses. */
function cutOff(environment: Environment, isCut: (address: string) => boolean): Environment {
  const { network } = environment
  return {
    ...environment,
    network: {
      ...network,
      async openUdp(at, on) {
        const opened = await network.openUdp(at, {
          ...on,
          datagram: (bytes, from) => void (isCut(from.address) || on.datagram(bytes, from)),
        })
        if (!opened.ok) return opened
        const { value } = opened
        return { ok: true, value: { ...value, send: (bytes, to) => void (isCut(to.address) || value.send(bytes, to)) } }
      },
      connectTcp: (to, on) => network.connectTcp(isCut(to.address) ? { ...to, address: "10.9.9.9" } : to, on),
    },
  }
}

function clientOn(environment: Environment, macs: ReadonlyMap<string, string>) {
  const links = environment.packets.interfaces()
  const link = links.ok ? links.value[0] : undefined
  if (link === undefined) throw new Error("no interface")

  let answers: string[] = []
  let requested: string | undefined
  const opened = environment.packets.open(
    { interfaceIndex: link.index, frames: "arp-claim" },
    {
      frame(bytes) {
        const claim = decodeArpClaim(bytes)
        if (!claim.ok || claim.value.gratuitous || claim.value.ip !== requested) return
        const mac = formatMac(claim.value.mac)
        answers.push(macs.get(mac) ?? mac)
      },
      error: () => undefined,
    },
  )
  if (!opened.ok) throw new Error(opened.error.message)
  const socket = opened.value

  return {
    mac: link.mac,
    /** Returns all hosts that reply to one request within 10 ms. */
    async resolve(address: Ip, sim: { runFor(ms: number): Promise<void> }): Promise<readonly string[]> {
      answers = []
      requested = address
      socket.send(buildArpRequestFrame({ mac: link.mac, senderIp: ip("10.0.0.100"), target: address, to: undefined }))
      await sim.runFor(10)
      return answers
    },

    /** Claims the address, like a misconfigured host. */
    claim(address: Ip) {
      for (const frame of buildGratuitousArpFrames(link.mac, address)) socket.send(frame)
    },
  }
}

function logTo(add: (fields: Readonly<Record<string, unknown>>) => void): Log {
  const line = (message: string, fields: Readonly<Record<string, unknown>> = {}) => add({ message, ...fields })
  return { debug() {}, info: line, warn: line, error: line }
}
