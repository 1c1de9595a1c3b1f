import type { AnswerersSeen, Asked, Looked, ReplySeen } from "../../../diagnosis/observations.ts"
import { formatMac } from "../../../protocols/ethernet/mac.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { familyOf, type Ip, parseIp } from "../../../protocols/ip.ts"
import type { Environment } from "../../../supervision/environment.ts"
import { hindered, type Link, type Looking, pause, refused, seen, tenths, together } from "../looking.ts"
import type { Leader } from "../messages.ts"
import { type Neighbourhood, openNeighbourhood, type Sent } from "../neighbourhood.ts"
import { leaderOn, linksFor } from "../segments.ts"

const requests = 3
/** A host that is asked all the time still sees three questions. */
const betweenMs = 30
/** Hosts answer within a millisecond; a second answer may come from a slow one. Without any the time is doubled. */
const roundMs = 25
const rounds = 20

/** Who answers ARP and NDP for the Service's addresses: everybody is asked, then the leader alone. */
export async function lookForAnswerers(looking: Looking): Promise<Looked<readonly AnswerersSeen[]>> {
  const { subject, links } = looking
  const { leader } = subject
  // Whoever answers would contradict this node, which may then have to give the address up (RFC 5227 §2.4).
  if (leader?.isThisNode === true) return hindered("not-applicable", "this node leads: others must ask")
  const asked = subject.addresses
    .flatMap((text) => parseIp(text) ?? [])
    .flatMap((address) => linksFor(address, links, leader).map((link) => ({ address, link })))
  if (asked.length === 0) return hindered("not-known", "this node has no interface on which it could ask")
  const looked = await Promise.all(
    asked.map(async ({ address, link }): Promise<Looked<AnswerersSeen>> => {
      const opened = openNeighbourhood(link, familyOf(address), looking.environment)
      if (!opened.ok) return refused(opened.error)
      try {
        return seen(await askOn(link, address, opened.value, looking))
      } finally {
        opened.value.close()
      }
    }),
  )
  return together(looked)
}

async function askOn(
  link: Link,
  address: Ip,
  neighbourhood: Neighbourhood,
  { subject: { leader, otherMacs }, environment }: Looking,
): Promise<AnswerersSeen> {
  const leaderAddress = leaderOn(link, familyOf(address), leader)
  const [anonymously, ownAnswer] = await Promise.all([
    ask(neighbourhood, environment, address, undefined),
    leaderAddress === undefined ? undefined : ask(neighbourhood, environment, leaderAddress, undefined),
  ])
  const mac = leaderMac(leader, ownAnswer, anonymously)
  const introduced = familyOf(address) === "ipv4" ? neighbourhood.ask(address, undefined, true) : undefined
  // A kernel with proxy_arp waits up to a second before it answers a question to everybody.
  if (introduced !== undefined) for (const other of otherMacs) neighbourhood.ask(address, other, true)
  const toLeaderAlone =
    mac === undefined ? await nothing(environment) : await ask(neighbourhood, environment, address, mac)
  const byBroadcast = {
    ...anonymously,
    replies: [...anonymously.replies, ...proxies(neighbourhood, address, introduced)],
  }
  return omitUndefined({
    address,
    interface: link.name,
    ownMac: formatMac(link.mac),
    ...(leader && { leader: { node: leader.node, macs: leader.macs } }),
    byBroadcast,
    toLeaderAlone,
    ...(ownAnswer && leaderAddress && { forLeadersOwnAddress: { address: leaderAddress, ...ownAnswer } }),
  })
}

/** Gives those who answer late the time that a question to the leader would take. */
const nothing = (environment: Environment): Promise<undefined> => pause(environment, roundMs * 4).then(() => undefined)

/** A kernel with proxy_arp answers only a question that says who asks. Everybody else has answered before. */
function proxies({ replies }: Neighbourhood, address: Ip, introduced: Sent | undefined): readonly ReplySeen[] {
  if (introduced === undefined) return []
  const known = new Set(replies.filter(({ to }) => to !== introduced.sender).map(({ mac }) => mac))
  return replies
    .filter(
      ({ ip, mac, to, atMs }) =>
        ip === address && to === introduced.sender && atMs >= introduced.atMs && !known.has(mac),
    )
    .map(({ mac, atMs }) => ({ mac, afterMs: tenths(atMs - introduced.atMs) }))
}

/** With several interfaces, the one that has answered here. */
function leaderMac(leader: Leader | undefined, ...answers: readonly (Asked | undefined)[]): string | undefined {
  const heard = answers.flatMap((asked) => asked?.replies ?? []).map(({ mac }) => mac)
  if (leader === undefined) return undefined
  // A speaker that does not tell its MACs: the kernel of that node has told its own.
  if (leader.macs.length === 0) return answers[0]?.replies[0]?.mac
  return leader.macs.find((mac) => heard.includes(mac)) ?? (leader.macs.length === 1 ? leader.macs[0] : undefined)
}

async function ask(
  neighbourhood: Neighbourhood,
  environment: Environment,
  target: Ip,
  to: string | undefined,
): Promise<Asked> {
  const from = neighbourhood.replies.length
  const sent: Sent[] = []
  // The kernel and the watch for silent leaders ask as well: their answers are not for us.
  const heard = () =>
    neighbourhood.replies.slice(from).filter(({ ip, to }) => ip === target && to === (sent[0]?.sender ?? to))
  for (let i = 0; i < requests; i++) {
    const one = neighbourhood.ask(target, to)
    if (one !== undefined) sent.push(one)
    await pause(environment, betweenMs)
  }
  // One MAC has one answer; of everybody a second one may still come. On a busy machine a short silence means little.
  const enough = () => to !== undefined && heard().length >= requests
  for (let i = 0; i < rounds && !enough() && (i < rounds / 2 || heard().length === 0); i++)
    await pause(environment, roundMs)
  return {
    requestsSent: sent.length,
    replies: heard().map(({ mac, atMs }) => {
      const before = sent.findLast((one) => one.atMs <= atMs)?.atMs ?? atMs
      return { mac, afterMs: tenths(atMs - before) }
    }),
  }
}
