import test from "ava"
import { selectDesiredPeers } from "../../../../actors/peers/sessions.ts"
import { diffPeers } from "../../../../actors/peers/changes.ts"
import { SecretText } from "../../../../config/secret-text.ts"
import type { Peer, PeerSession } from "../../../../config/snapshot.ts"
import type { DesiredBgpPeer, BgpPeerSettings } from "../../../../actors/session/messages.ts"

const session = { myASN: 64500, peerASN: 64501, address: "192.0.2.1", port: 179, holdSeconds: 90 }
const peer: Peer = { name: "p", nodeSelectors: [], session }
const sessionsOf = (...peers: readonly Peer[]): BgpPeerSettings[] =>
  selectDesiredPeers({ peers, labels: { rack: "a" }, isDrained: false }, "worker-1").map((one) => one.session)

test("a session has its resolved secrets, and a fallback router ID for nodes without an IPv4 address", (t) => {
  const settings: PeerSession = { ...session, vrf: "red", passive: true }
  const want = { ...settings, fallbackRouterId: "160.112.56.60" }
  const withSession = (more: Partial<PeerSession>): Peer => ({
    ...peer,
    session: { ...settings, ...more },
  })
  t.deepEqual(
    sessionsOf(
      withSession({}),
      withSession({ password: "inline" }),
      withSession({ password: new SecretText("from a Secret") }),
    ),
    [want, { ...want, password: "inline" }, { ...want, password: "from a Secret" }],
  )
})

test("a peer whose password could not be read gets no session instead of an unsigned one", (t) => {
  t.deepEqual(sessionsOf({ ...peer, isPasswordUnread: true }), [])
})

const desired = (name: string, more: Partial<BgpPeerSettings> = {}): DesiredBgpPeer => ({
  name,
  session: { ...session, ...more },
  routes: [],
})
const address = session.address
const all = new Set(["a", "b"])

test("started and stopped sessions are listed with their reasons", (t) => {
  t.deepEqual(diffPeers([], [desired("a")], all), [{ kind: "added", name: "a", address }])
  t.deepEqual(diffPeers([desired("a")], [], new Set()), [
    { kind: "removed", name: "a", address, reason: "removedFromConfig" },
  ])
  t.deepEqual(diffPeers([desired("a")], [], all), [
    { kind: "removed", name: "a", address, reason: "filteredByNodeSelector" },
  ])
  t.deepEqual(diffPeers([desired("a"), desired("b")], [desired("a"), desired("b", { password: "x" })], all), [
    { kind: "removed", name: "b", address, reason: "removedFromConfig" },
    { kind: "added", name: "b", address },
  ])
})

test("route changes start or stop no session", (t) => {
  const routes = [{ localPref: 0, communities: [], prefixes: ["192.0.2.0/24"] }]
  const withRoutes: DesiredBgpPeer = { ...desired("a"), routes }
  t.deepEqual(diffPeers([desired("a")], [withRoutes], all), [])
})
