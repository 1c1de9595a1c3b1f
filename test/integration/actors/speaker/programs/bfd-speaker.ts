// Runs a speaker with the daemon's BGP and BFD threads and one Service. Each input line configures its single peer or kills
// an actor. It prints the state of both sessions on every change.
import { createInterface } from "node:readline"
import type { Log } from "../../../../../common/log.ts"
import type { SpeakerStatus } from "../../../../../actors/announcer/messages.ts"
import type { Layer2Command } from "../../../../../actors/layer2/messages.ts"
import { type SpeakerMessage, speakerActor } from "../../../../../actors/speaker.ts"
import type { BGPPeerSpec, BFDProfileSpec } from "../../../../../config/objects.ts"
import type { BfdThreadConfig } from "../../../../../daemon/threads/bfd.ts"
import type { BgpThreadConfig } from "../../../../../daemon/threads/bgp.ts"
import { createDescriptorTable } from "../../../../../io/descriptors.ts"
import { disableParallelGc } from "../../../../../io/priority.ts"
import type { Actor } from "../../../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../../../supervision/real-environment.ts"
import { startActorSystem } from "../../../../../supervision/system.ts"
import { endpoints, ip, node, service } from "../../../../support/announcer/objects.ts"
import { bgpNamed, nothing, peerNamed, poolNamed } from "../../../../support/configuration.ts"
import { MemoryClusterApi } from "../../../../support/memory-cluster-api.ts"

export interface PeerCommand {
  readonly peer: BGPPeerSpec
  readonly profile: BFDProfileSpec
}

export interface SessionStates {
  readonly bgp: string | undefined
  /** Unix milliseconds of the last change of `bgp`. */
  readonly sinceMs: number | undefined
  readonly lastError: string | undefined
  readonly bfd: string | undefined
  /** BFD's peer address, whether it is multihop, and its interval. */
  readonly watches: string | undefined
  readonly losses: number | undefined
  /** The BFD packets received. */
  readonly packets: number
  /** True once enough packets were received for the thread's code to be compiled. */
  readonly settled: boolean
}

const silent = (): void => {}
const log: Log = { debug: silent, info: silent, warn: silent, error: silent }
const idle: Actor<unknown, undefined, Layer2Command> = {
  kind: "idle",
  start: () => undefined,
  receive: () => undefined,
}
const thread = (file: string, config: unknown) =>
  ({ kind: "module", url: new URL(`../../../../../daemon/threads/${file}`, import.meta.url).href, config }) as const

disableParallelGc()
const bgp: BgpThreadConfig = { logLevel: "error", retry: { firstMs: 100, maxMs: 500 } }
const bfd: BfdThreadConfig = { logLevel: "error", descriptors: createDescriptorTable() }
const system = startActorSystem({ name: "speaker", environment: createRealEnvironment(), log })
const cluster = new MemoryClusterApi()

function configure({ peer, profile }: PeerCommand): void {
  cluster.configure({
    ...nothing,
    pools: [poolNamed("pool", { addresses: ["203.0.113.0/24"] })],
    bgpAdvertisements: [bgpNamed("all", {})],
    peers: [peerNamed("router", { ...peer, bfdProfile: "fast" })],
    bfdProfiles: [{ name: "fast", labels: {}, spec: profile }],
  })
}

let isStarted = false
function apply(command: PeerCommand): void {
  if (isStarted) return configure(command)
  isStarted = true
  cluster.putNode(node("here"))
  configure(command)
  const key = "default/web"
  cluster.putService(service({ key, name: "web", ingress: [{ ip: ip("203.0.113.10") }] }))
  cluster.putEndpoints({ ...endpoints("here"), key })

  const threads = {
    layer2: { kind: "inline", actor: idle as Actor<unknown, unknown, Layer2Command>, config: undefined } as const,
    bgp: thread("bgp.ts", bgp),
    bfd: thread("bfd.ts", bfd),
  }
  const speaker = system.spawn({
    id: "speaker",
    actor: speakerActor,
    config: { nodeName: "here", api: cluster, threads },
  })

  let last = ""
  const poll = async (): Promise<void> => {
    const response = await system.ask<SpeakerMessage, SpeakerStatus>(
      speaker,
      (replyTo) => ({ kind: "status", replyTo }),
      1_000,
    )
    if (!response.ok) return

    const [session, path] = [response.value.sessions[0], response.value.bfd[0]]
    const seen: SessionStates = {
      bgp: session?.state,
      sinceMs: session?.sinceMs,
      lastError: session?.lastError,
      bfd: path?.state,
      watches:
        path &&
        `${path.peer}${path.multihop ? " multihop" : ""}${path.vrf ? ` in ${path.vrf}` : ""} ${path.transmitIntervalMs} ms`,
      losses: path?.counters.pathLosses,
      packets: path?.counters.controlPacketInput ?? 0,
      settled: (path?.counters.controlPacketInput ?? 0) > 80,
    }

    const text = JSON.stringify(seen)
    if (text !== last) process.stdout.write(`${text}\n`)
    last = text
  }
  setInterval(() => void poll(), 20)
}

createInterface({ input: process.stdin })
  .on("line", (line) => {
    const command = JSON.parse(line) as PeerCommand | { readonly kill: string }
    if ("kill" in command) void system.kill(command.kill)
    else apply(command)
  })
  .on("close", () => process.exit(0))
