import { reachable } from "../../decisions/service-conditions.ts"
import type { Seen } from "../diagnosis.ts"
import type { Known, KnownSession } from "../known.ts"
import { answersTo } from "../seen.ts"
import { addressesOf, list, silentAt, unique } from "../words.ts"
import { bounces } from "./bounces.ts"
import { nobody } from "./nobody/nobody.ts"
import { orderIn } from "./nobody/reasons.ts"
import { saidBySpeakers, sessionsDown } from "./sessions.ts"

/** Whether any node announces the Service's addresses, and if not, by which rule. */
export function seeAnnounced(known: Known): Seen {
  const { announced } = known
  const { layer2, bgp } = announced
  if (layer2 !== undefined) {
    const next = orderIn(announced.verdicts.get(layer2.node)).filter((node) => node !== layer2.node)
    const bouncing = bounces(known)
    if (bouncing !== undefined) return { fail: bouncing }
    return { ok: `by ${layer2.node}${next.length === 0 ? "" : `; next in line: ${next.slice(0, 2).join(", ")}`}` }
  }
  const nodes = unique(bgp.map(({ node }) => node))
  if (nodes.length > 0) {
    const peers = unique(bgp.flatMap(({ peers }) => peers))
    const sessions = knownSessions(known)?.filter(({ node, peer }) => isTold(known, node, peer))
    const up = sessions?.filter(({ state }) => state === "established")
    if (sessions !== undefined && sessions.length > 0 && up?.length === 0)
      return { fail: sessionsDown(known, sessions) }
    const said = known.service.conditions?.[reachable.type]
    if (!sessions?.length && said?.status === reachable.status && said.reason === "NoSession")
      return { fail: saidBySpeakers(known, said.message) }
    // Without a word on the sessions all are taken to be there.
    const carrying = up === undefined || up.length === 0 ? undefined : up
    const from = carrying === undefined ? nodes : unique(carrying.map(({ node }) => node))
    const to = carrying === undefined ? peers : unique(carrying.map(({ peer }) => peer))
    return { ok: `by ${list(from)} to ${list(to)}` }
  }
  return { fail: { ...nobody(known), effect: silentAt(addressesOf(known)) } }
}

/** A speaker that was asked why there is no session knows more than what was told before. */
function knownSessions(known: Known): readonly KnownSession[] | undefined {
  const looked = answersTo(known, "sessions").flatMap(({ node, seen }) =>
    seen.sessions.map((session) => ({ ...session, node })),
  )
  const same = (a: KnownSession, b: KnownSession) => a.node === b.node && a.peer === b.peer
  const others = known.sessions?.filter((one) => !looked.some((other) => same(one, other))) ?? []
  return looked.length === 0 ? known.sessions : [...looked, ...others]
}

const isTold = ({ announced }: Known, node: string, peer: string): boolean =>
  announced.bgp.some((route) => route.node === node && route.peers.includes(peer))
