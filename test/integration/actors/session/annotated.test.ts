import anyTest from "ava"
import { decideBgp } from "../../../../decisions/announcement/bgp.ts"
import { selectDesiredPeers } from "../../../../actors/peers/sessions.ts"
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import { compileConfiguration } from "../../../../config/compile.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { endpoints, node as parsedNode, service, view } from "../../../support/announcer/objects.ts"
import { bgpNamed, node, nothing, peerNamed, poolNamed } from "../../../support/configuration.ts"
import { birdRouter, frrRouter, gobgpRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { addLink, Bird, cleanUp, Frr, GoBgp, type Link } from "../../../support/session/routers.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"
import { groupPeerRoutes } from "../../../../actors/session/route-groups.ts"

/** Tests that annotations on the resources reach the tables of real routers. */

anyTest.after.always(cleanUp)

const test = requires(birdRouter, gobgpRouter).serial
const withFrr = requires(birdRouter, frrRouter).serial

const address = "198.51.100.7" as Ip

/** Returns the desired peers of this node. */
function desired(
  link: Link,
  peerASN: number,
  annotations: Record<string, string>,
  spec: object = { asPathPrepend: 2 },
): readonly DesiredBgpPeer[] {
  const result = compileConfiguration({
    ...nothing,
    pools: [poolNamed("p", { addresses: ["198.51.100.0/24"] })],
    bgpAdvertisements: [{ ...bgpNamed("a", spec), annotations }, bgpNamed("b", { ...spec, communities: ["65000:1"] })],
    peers: [peerNamed("router", { myASN: 64512, peerASN, peerAddress: link.theirs })],
    nodes: [node("charlie")],
  })
  if (!result.ok) throw new Error(result.error.map(({ text }) => text).join("; "))
  const pool = result.value.pools.get("p")
  if (pool === undefined) throw new Error("no pool")
  const around = view({ nodes: new Map([["charlie", parsedNode("charlie")]]), snapshot: result.value })
  const { decision } = decideBgp(service(), [address], pool, endpoints("charlie"), around)
  if (decision.kind !== "announce") throw new Error(decision.reason)
  return selectDesiredPeers({ peers: result.value.peers, labels: {}, isDrained: false }, "charlie").map((peer) => ({
    ...peer,
    routes: groupPeerRoutes(peer.name, decision.routes),
  }))
}

const annotations = { "troupe.dev/med": "70" }
const prefix = `${address}/32`

for (const [title, peerAsn, path] of [
  ["external", 64513, "64512 64512 64512"],
  ["internal", 64512, ""],
] as const) {
  test(`MED and prepend at BIRD, ${title}`, async (t) => {
    const bird = new Bird(addLink(), { asn: peerAsn, peerAsn: 64512 })
    await bird.start()
    const speaker = startSpeaker()
    speaker.want(...desired(bird.link, peerAsn, annotations))
    await until(() => bird.route(prefix) !== "", "route")
    t.regex(bird.route(prefix), /BGP\.med: 70\n/)
    t.regex(bird.route(prefix), new RegExp(`BGP\\.as_path: ${path}\n`))
    t.regex(bird.route(prefix), /BGP\.community: \(65000,1\)\n/, "the other advertisement's part")
    speaker.want(...desired(bird.link, peerAsn, {}, { asPathPrepend: 1 }))
    await until(() => !bird.route(prefix).includes("BGP.med"), "changed")
    t.regex(bird.route(prefix), new RegExp(`BGP\\.as_path: ${path && "64512 64512"}\n`), "the field asPathPrepend")
    await speaker.system.stop()
    await bird.stop()
  })

  withFrr(`MED and prepend at FRR, ${title}`, async (t) => {
    const frr = new Frr(addLink(), { asn: peerAsn, peerAsn: 64512 })
    await frr.start()
    const speaker = startSpeaker()
    speaker.want(...desired(frr.link, peerAsn, annotations))
    await until(() => frr.route(prefix).includes("metric 70"), "route")
    t.regex(frr.route(prefix), path === "" ? /^ {2}Local/m : new RegExp(`^ {2}${path}`, "m"))
    await speaker.system.stop()
    await frr.stop()
  })

  test(`MED and prepend at GoBGP, ${title}`, async (t) => {
    const gobgp = new GoBgp(addLink(), { asn: peerAsn, peerAsn: 64512 })
    await gobgp.start()
    const speaker = startSpeaker()
    speaker.want(...desired(gobgp.link, peerAsn, annotations))
    await until(() => gobgp.query("global", "rib").includes(prefix), "route")
    const shown = gobgp.query("global", "rib")
    t.regex(shown, /\{Med: 70\}/)
    if (path !== "") t.true(shown.includes(path), shown)
    else t.notRegex(shown, /64512/)
    await speaker.system.stop()
    await gobgp.stop()
  })
}
