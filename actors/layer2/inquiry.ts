import type { NetworkInterface } from "../../common/host-network.ts"
import type { Inquiry } from "../../decisions/allocation/scouting.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import { getIpFamily, type Ip } from "../../protocols/ip.ts"
import type { ActorContext } from "../../supervision/actor.ts"
import { LivenessSockets } from "./liveness-sockets.ts"
import type { SharedLayer2Resources } from "./node-resources.ts"

export type SearchTimer = { readonly kind: "search-due" }
export type SearchContext = Pick<ActorContext<SearchTimer>, "environment" | "timers" | "publish" | "log">

/** When a round sends its requests. */
export const rounds = { once: [0], twice: [0, 150], thorough: [0, 500, 1_000] } as const
/** The length of a round. Linux delays a proxy's reply by up to 0.8 s. */
const roundMs = 2_000
/** For how long after the start of a round a reply counts. */
export const listenMs = 5_000
/** Any host on the segment can send replies in the names of many. */
const maxMacs = 16

/** Asks who has an address. Its sockets are open only while a reply can still come. */
export class Inquiries {
  readonly asked = new Map<Ip, Inquiry>()
  readonly running = new Map<
    Ip,
    { links: readonly NetworkInterface[]; dueMs: number[]; sent: number; mac: string | undefined }
  >()
  readonly #sockets = new Map<string, LivenessSockets>()
  readonly #context: SearchContext
  #closeMs = Infinity

  constructor(context: SearchContext) {
    this.#context = context
  }

  /** Begins a round, which ends with a reply from `mac`, or with any. */
  ask(ip: Ip, links: readonly NetworkInterface[], round: keyof typeof rounds, nowMs: number, mac?: string): void {
    const before = this.asked.get(ip)
    this.asked.set(ip, { macs: new Map(), ...before, askedMs: nowMs, isAskable: links.length > 0 })
    this.running.set(ip, { links, dueMs: rounds[round].map((afterMs) => nowMs + afterMs), sent: 0, mac })
    this.#closeMs = nowMs + listenMs
  }

  /** Sends the requests that are due, and returns when to call it again. */
  advance(resources: SharedLayer2Resources, nowMs: number): number {
    if (nowMs >= this.#closeMs) this.close()
    let nextMs = this.#closeMs
    for (const [ip, round] of this.running) {
      const inquiry = this.asked.get(ip)
      if (inquiry === undefined || nowMs >= inquiry.askedMs + roundMs) {
        this.running.delete(ip)
        if (inquiry === undefined || round.sent < rounds.thorough.length) continue
        for (const [mac, atMs] of inquiry.macs) if (atMs < inquiry.askedMs) inquiry.macs.delete(mac)
        inquiry.completeMs = nowMs
        continue
      }
      if (inquiry.macs.entries().some(([mac, atMs]) => atMs >= inquiry.askedMs && mac === (round.mac ?? mac)))
        round.dueMs = []
      if (nowMs >= (round.dueMs[0] ?? Infinity)) {
        round.dueMs = round.dueMs.filter((dueMs) => dueMs > nowMs)
        if (round.links.filter((link) => this.#send(ip, link, resources)).length > 0) round.sent++
      }
      nextMs = Math.min(nextMs, round.dueMs[0] ?? inquiry.askedMs + roundMs)
    }
    return nextMs
  }

  close(): void {
    for (const socket of this.#sockets.values()) socket.close()
    this.#sockets.clear()
    this.#closeMs = Infinity
  }

  /** An ordinary request, because a host that is testing the target takes an ARP Probe for a conflict (RFC 5227 §2.1.1). */
  #send(target: Ip, link: NetworkInterface, resources: SharedLayer2Resources): boolean {
    const { environment, log } = this.#context
    const arp = getIpFamily(target) === "ipv4"
    const onClaim = ({ ip, mac }: { ip: Ip; mac: string }) => this.#record(ip, mac, environment.clock.monotonicMs())
    const key = `${link.index} ${arp}`
    const sockets =
      this.#sockets.get(key) ?? new LivenessSockets({ link, arp, ndp: !arp }, environment.packets, log, { onClaim })
    this.#sockets.set(key, sockets)
    sockets.link = link
    return resources.trySend("inquiry", formatMac(link.mac)) && sockets.resolve(target, undefined, true)
  }

  #record(ip: Ip, mac: string, nowMs: number): void {
    const inquiry = this.asked.get(ip)
    if (inquiry === undefined || nowMs >= inquiry.askedMs + listenMs) return
    if (inquiry.macs.size >= maxMacs && !inquiry.macs.has(mac)) return
    if (!inquiry.macs.has(mac)) this.#context.timers.set("search", 0, { kind: "search-due" })
    inquiry.macs.set(mac, nowMs)
  }
}
