import test from "ava"
import type { BgpSessionReport } from "../../../actors/session/messages.ts"
import { exportBgpMetrics } from "../../../daemon/metrics/bgp.ts"
import { scrape } from "../../support/scrape.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"

const zero = { opens: 0, updates: 0, notifications: 0, keepalives: 0, routeRefreshes: 0, total: 0 }
const session = (
  name: string,
  state: BgpSessionReport["state"],
  prefixesSent: number,
  vrf?: string,
): BgpSessionReport => ({
  name,
  address: "192.0.2.1",
  port: 179,
  myASN: 64500,
  peerASN: 64501,
  state,
  sinceMs: 0,
  prefixesDesired: 3,
  prefixesSent,
  updatesSent: 4,
  messages: { sent: { ...zero, opens: 1 }, received: zero },
  ups: 1,
  downs: 0,
  transport: omitUndefined({ remote: { address: "192.0.2.1", port: 179 }, authentication: "none", vrf }),
})

test("sessions with one address and port share a series, which is up only if both are, and another VRF gets its own", async (t) => {
  const sessions = [
    session("from-a", "established", 3),
    session("from-b", "active", 0),
    session("red", "established", 2, "red"),
  ]
  const lines = (await scrape((to) => exportBgpMetrics(to, sessions))).split("\n")
  const peer = 'peer="192.0.2.1:179"'
  for (const line of [
    `metallb_bgp_session_up{${peer},vrf="default"} 0`,
    `metallb_bgp_session_up{${peer},vrf="red"} 1`,
    `metallb_bgp_announced_prefixes_total{${peer},vrf="default"} 3`,
    `metallb_bgp_announced_prefixes_total{${peer},vrf="red"} 2`,
    `metallb_bgp_pending_prefixes_total{${peer},vrf="default"} 6`,
    `metallb_bgp_opens_sent{${peer},vrf="default"} 2`,
  ])
    t.true(lines.includes(line), `${line} in\n${lines.join("\n")}`)
})

test("a BGPPeer without a value on this node is exported by name, and as no session", async (t) => {
  const unresolved = { ...session("racks", "idle", 0), address: "", failure: { kind: "unresolved" } } as const
  const text = await scrape((to) => exportBgpMetrics(to, [unresolved]))
  t.true(text.includes('troupe_bgp_peer_unresolved{name="racks"} 1'))
  t.false(text.includes("metallb_bgp_session_up{"))
  t.notRegex(await scrape((to) => exportBgpMetrics(to, [session("racks", "idle", 0)])), /troupe_bgp_peer_unresolved\{/)
})
