import test from "ava"
import { acceptOpen, type NegotiatedBgpParameters } from "../../../../protocols/bgp/negotiation.ts"
import { type CapabilityOffer, buildOpenMessage } from "../../../../protocols/bgp/open.ts"
import { decodeBgpMessage, encodeBgpMessage } from "../../../../protocols/bgp/packet.ts"
import { describeNotification, toHardReset, createNotification } from "../../../../protocols/bgp/notification.ts"
import {
  type BgpEvent,
  createBgpSession,
  type BgpSession,
  type LocalCapabilities,
  stepBgp,
} from "../../../../protocols/bgp/session.ts"
import { ip } from "./goldens.ts"

const everything: CapabilityOffer = {
  families: ["ipv4", "ipv6"],
  extendedNextHop: true,
  routeRefresh: true,
  extendedMessage: true,
  gracefulRestart: { seconds: 120, restarting: false, notifications: true },
}

/** Negotiates two offers through encoded OPENs. */
function agreed(ours: CapabilityOffer, theirs: CapabilityOffer): NegotiatedBgpParameters {
  const context = { fourOctet: true }
  const decoded = decodeBgpMessage(
    encodeBgpMessage(buildOpenMessage(64513, 90, ip("192.0.2.2"), theirs), context),
    context,
  )
  if (!decoded.ok || decoded.value.kind !== "open") throw new Error("our own OPEN does not decode")
  const verdict = acceptOpen(decoded.value, {
    myASN: 64512,
    peerASN: 64513,
    holdSeconds: 90,
    identifier: ip("192.0.2.1"),
    offer: ours,
  })
  if (!verdict.ok) throw new Error(verdict.error.reason)
  return verdict.value
}

test("RFC 5492: capabilities that both sides offer are negotiated", (t) => {
  t.like(agreed(everything, everything), {
    families: ["ipv4", "ipv6"],
    extendedNextHop: true,
    extendedMessage: true,
    routeRefresh: "enhanced",
    gracefulRestart: { seconds: 120, notifications: true },
  })
})

for (const [what, ours, theirs] of [
  ["we", { families: ["ipv4"] }, everything],
  ["the peer", everything, { families: ["ipv4"] }],
] as const) {
  test(`a capability is not negotiated if ${what} do not offer it`, (t) => {
    const { gracefulRestart, ...rest } = agreed(ours, theirs)
    t.like(rest, { families: ["ipv4"], extendedNextHop: false, extendedMessage: false, routeRefresh: "no" })
    t.is(gracefulRestart, undefined)
  })
}

test("RFC 4760 §8: a peer that lists no family supports IPv4, and one that lists only others does not", (t) => {
  t.deepEqual(agreed(everything, { families: [] }).families, ["ipv4"])
  t.deepEqual(agreed(everything, { families: ["ipv6"] }).families, ["ipv6"])
  t.deepEqual(agreed({ families: ["ipv4"] }, { families: ["ipv6"] }).families, [])
})

const offer: LocalCapabilities = { families: ["ipv4"], routeRefresh: true, gracefulRestart: { seconds: 120 } }
const full = 2 ** 32 - 1
const peerOpen = buildOpenMessage(64513, 90, ip("192.0.2.2"), everything)
const up: readonly BgpEvent[] = [
  { kind: "start" },
  { kind: "tcp-opened", local: ip("192.0.2.1") },
  { kind: "open", open: peerOpen },
  { kind: "keepalive" },
]
const established = (): BgpSession =>
  up.reduce<BgpSession>(
    (session, event) => stepBgp(session, event, full)[0],
    createBgpSession({ myASN: 64512, peerASN: 64513, holdSeconds: 90, retry: { firstMs: 1, maxMs: 1 }, offer }),
  )

const refresh = (afi: number, safi: number, subtype: number): BgpEvent => ({
  kind: "route-refresh",
  refresh: { kind: "route-refresh", afi, safi, subtype },
})

test("RFC 2918 §4: a ROUTE-REFRESH applies only to a negotiated family", (t) => {
  const effects = (event: BgpEvent) => stepBgp(established(), event, full)[1]
  t.deepEqual(effects(refresh(1, 1, 0)), [{ kind: "refresh", family: "ipv4" }])
  t.deepEqual(effects(refresh(2, 1, 0)), [])
  t.deepEqual(effects(refresh(1, 2, 0)), [])
  t.deepEqual(effects(refresh(1, 1, 1)), [], "BoRR of the peer")
  t.deepEqual(effects(refresh(1, 1, 2)), [], "EoRR of the peer")
  t.deepEqual(effects(refresh(1, 1, 77)), [], "RFC 7313 §5: an unknown subtype is ignored")
})

test("RFC 8538 §3: a final shutdown is a Hard Reset, and a configuration change keeps the routes", (t) => {
  const sent = (code: number, subcode: number): string => {
    const [effect] = stepBgp(established(), { kind: "stop", notification: createNotification(code, subcode) }, full)[1]
    return effect?.kind === "send" && effect.message.kind === "notification" ? describeNotification(effect.message) : ""
  }
  t.is(sent(6, 2), "Cease/Hard Reset (Cease/Administrative Shutdown)")
  t.is(sent(6, 3), "Cease/Hard Reset (Cease/Peer De-configured)")
  t.is(sent(6, 6), "Cease/Other Configuration Change")
})

test("RFC 8538 §3.1: the NOTIFICATION inside a Hard Reset is shown if it is valid", (t) => {
  t.is(describeNotification(toHardReset(createNotification(6, 9))), "Cease/Hard Reset")
  t.is(describeNotification(createNotification(6, 9)), "Cease/Hard Reset")
  t.is(describeNotification(createNotification(6, 9, Uint8Array.of(4, 0))), "Cease/Hard Reset (Hold Timer Expired)")
})

test("a session over IPv6 requires a fallback BGP Identifier", (t) => {
  const config = { myASN: 64512, peerASN: 64513, holdSeconds: 90, retry: { firstMs: 1, maxMs: 1 } }
  const identifier = (event: BgpEvent, more = {}): unknown => {
    const [connecting] = stepBgp(createBgpSession({ ...config, ...more }), { kind: "start" }, full)
    const [effect] = stepBgp(connecting, event, full)[1]
    return effect?.kind === "send" && effect.message.kind === "open" ? effect.message.identifier : effect?.kind
  }
  const local = ip("2001:db8::1")
  const fallbackId = ip("203.0.113.1")
  t.is(identifier({ kind: "tcp-opened", local, identifier: ip("192.0.2.9") }, { fallbackId }), "192.0.2.9")
  t.is(identifier({ kind: "tcp-opened", local }, { fallbackId }), "203.0.113.1")
  t.is(identifier({ kind: "tcp-opened", local }, { fallbackId, routerId: ip("192.0.2.8") }), "192.0.2.8")
  t.is(identifier({ kind: "tcp-opened", local }), "close")
})
