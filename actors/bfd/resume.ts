import { bfdPorts, bfdDiagnostics } from "../../protocols/bfd/iana.ts"
import { encodeBfdPacket } from "../../protocols/bfd/packet.ts"
import { buildHoldPacket, createBfdSession, stepBfd } from "../../protocols/bfd/session.ts"
import type { RemoteState } from "../../protocols/bfd/state.ts"
import { isIpv6LinkLocal } from "../../protocols/ip.ts"
import type { Environment } from "../../supervision/environment.ts"
import type { BfdSessionReport, DesiredBfdSession } from "./messages.ts"
import { getWildcard, maxBfdSessions, resolveBfdSession } from "./settings.ts"

/*
 * After a crash of the thread, its parent passes `lastReports`, and calls `sendHoldPacket`. That packet raises Detect Mult,
 * so the peer waits up to 5 s for the next one. The first must leave within the peer's usual detection time. It is repeated
 * each second until the new thread reports, for at most 30 s. That time starts anew if the thread reports and dies again.
 */

/** Returns what a session that was Up needs to go on after a crash. Its last report has all of it. */
export const getResumeState = ({ state, remote }: BfdSessionReport): RemoteState | undefined =>
  state !== "up" || remote === undefined
    ? undefined
    : {
        discriminator: remote.discriminator,
        state: remote.state,
        diagnostic: bfdDiagnostics.none,
        demand: false,
        detectMultiplier: remote.detectMultiplier,
        desiredMinTxUs: remote.transmitInterval * 1000,
        requiredMinRxUs: remote.receiveInterval * 1000,
        requiredMinEchoRxUs: remote.echoInterval * 1000,
      }

/** A hold packet lasts at least 2.55 s, which is 255 times the shortest interval. So one of them may get lost. */
export const holdEveryMs = 1000
/** A thread has 30 s to load. After that, the peer must learn that nothing on this node watches the path. */
export const maxHoldPackets = 30

/**
 * Sends the hold packet of a session whose thread has died. It runs on the main thread, whose sockets cannot be bound to a VRF.
 * If it fails, the session depends on how fast the thread restarts.
 */
export async function sendHoldPacket(
  { network, timers }: Environment,
  desired: DesiredBfdSession,
  report: BfdSessionReport,
): Promise<void> {
  const plan = resolveBfdSession(desired)
  const remote = getResumeState(report)
  if (!plan.ok || remote === undefined || report.sourcePort === undefined || desired.vrf !== undefined) return
  const { peer, local = report.sourceAddress, settings } = plan.value
  const withZone = (ip: string) => (isIpv6LinkLocal(ip) ? `${ip}%${desired.interface}` : ip)
  const resume = { kind: "resume", remote, refusesEcho: report.refusesEcho } as const
  const [session] = stepBfd(createBfdSession(settings, report.localDiscriminator), resume, 0)
  // The dead thread's socket still has the session's port. This is another of those that `listSourcePorts` gives it.
  const at = { address: withZone(local ?? getWildcard(peer)), port: report.sourcePort ^ maxBfdSessions, ttl: 255 }
  const opened = await network.openUdp(at, { datagram: () => {}, error: () => {} })
  if (!opened.ok) return
  opened.value.send(encodeBfdPacket(buildHoldPacket(session)), {
    address: withZone(peer),
    port: report.multihop ? bfdPorts.multihop : bfdPorts.singleHop,
  })
  timers.after(sendWithinMs, () => opened.value.close())
}

/** Node sends a datagram on a later turn of its event loop, and drops it if the socket closes first. */
const sendWithinMs = 10
