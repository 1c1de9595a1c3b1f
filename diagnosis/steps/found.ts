import { reachable } from "../../decisions/service-conditions.ts"
import type { ServiceCondition } from "../../config/facts.ts"
import type { Advice, Finding, Seen } from "../diagnosis.ts"
import { notAnswering, protocolOf, repliesLost, requestsLost } from "../first-line.ts"
import type { Known } from "../known.ts"
import type { AnswerersSeen, ReplySeen } from "../observations.ts"
import { answersTo, type By, whyUnseen } from "../seen.ts"
import { addressesOf, list, milliseconds, plural, settingOf, unique, verb } from "../words.ts"
import { orderIn } from "./nobody/reasons.ts"
import { seeRoutes } from "./routes.ts"

/** Whether others on the segment find the address, by ARP or NDP; what BGP announces is looked for at the routers. */
export function seeFound(known: Known): Seen {
  if (known.announced.layer2 === undefined) return seeRoutes(known)
  const { node: leader } = known.announced.layer2
  const asked = answersTo(known, "answerers").filter(({ node }) => node !== leader)
  const said = known.service.conditions?.[reachable.type]
  const isAboutReplies = said?.status === reachable.status && said.reason !== "NoSession"
  if (asked.length === 0 && isAboutReplies) return { fail: saidBySpeakers(known, leader, said) }
  if (asked.length === 0) return { unseen: `not looked at: ${whyUnseen(known, "answerers")}` }
  const answering: string[] = []
  for (const address of addressesOf(known)) {
    const about = asked.map(({ node, seen }) => ({ node, seen: seen.filter((one) => one.address === address) }))
    const fail = another(known, address, about) ?? lost(known, address, about)
    if (fail !== undefined) return { fail }
    if (about.some(({ seen }) => seen.length > 0)) answering.push(address)
  }
  if (answering.length === 0) return { unseen: "not looked at: no other node is on the segment" }
  const who = list(asked.filter(({ seen }) => seen.length > 0).map(({ node }) => node))
  return { ok: `${leader} answers ${protocols(answering)}, asked by ${who}` }
}

/** Nobody has looked now, but the next in line asks the leader all the time. */
function saidBySpeakers(known: Known, leader: string, { message, reason }: ServiceCondition): Finding {
  const addresses = addressesOf(known)
  const address = addresses.find((each) => message.includes(` ${each}:`)) ?? addresses[0] ?? ""
  const measured = `the next node in line asks ${leader} for it all the time, and hears no reply`
  if (reason === "RequestsLost")
    return {
      cause: "arp-requests-lost",
      ...requestsLost(address, leader),
      measured,
      fix: letPass(known, address, leader),
    }
  if (reason === "NotAnswering")
    return { cause: "leader-does-not-reply", ...notAnswering(address, leader), measured, fix: askSpeaker(leader) }
  const isCertain = reason === "RepliesLost"
  return {
    cause: "arp-replies-lost",
    ...(isCertain ? {} : { certainty: "probable" }),
    ...repliesLost(address, leader, isCertain),
    measured,
    ...guarded(known, address),
  }
}

const protocols = (addresses: readonly string[]): string => unique(addresses.map(protocolOf)).join(" and ")

type Asked = readonly By<readonly AnswerersSeen[]>[]

const isLeaders = ({ leader }: AnswerersSeen, { mac, node }: ReplySeen): boolean =>
  leader !== undefined && (leader.macs.includes(mac) || node === leader.node)

const isFound = (one: AnswerersSeen): boolean =>
  [...one.byBroadcast.replies, ...(one.toLeaderAlone?.replies ?? [])].some((reply) => isLeaders(one, reply))

/** One reply may be an announcement that was on its way. */
const hearsBroadcasts = ({ byBroadcast: { requestsSent, replies } }: AnswerersSeen): boolean =>
  replies.length * 2 >= requestsSent

/** Somebody answers for the address who should not. */
function another(known: Known, address: string, asked: Asked): Finding | undefined {
  const strange = asked.flatMap(({ seen }) =>
    seen.flatMap((one) =>
      one.byBroadcast.replies.filter((reply) => one.leader !== undefined && !isLeaders(one, reply)),
    ),
  )
  const [other] = strange
  if (other === undefined) return undefined
  const leader = known.announced.layer2?.node ?? ""
  const own = asked.flatMap(({ seen }) =>
    seen.flatMap((one) => one.byBroadcast.replies.filter((reply) => isLeaders(one, reply))),
  )
  const [first] = own
  const replies = [...(first === undefined ? [] : [{ ...first, node: leader }]), other].map(
    ({ mac, node, afterMs }) => `${node === undefined ? mac : `${node} (${mac})`} after ${milliseconds(afterMs)}`,
  )
  const common = {
    effect: `answers now and then at ${address}`,
    measured: `${own.length > 0 ? "2 answers to each" : "a wrong answer to the"} ${protocolOf(address)} request: ${list(replies)}`,
  }
  return {
    ...common,
    ...(other.node === undefined ? stranger(known, address, other) : node(known, address, other.node, leader)),
  }
}

type Told = Omit<Finding, "effect" | "measured">

function stranger(known: Known, address: string, { mac }: ReplySeen): Told {
  const neighbours = answersTo(known, "interfaces").flatMap(({ node, seen }) =>
    seen.neighbours.flatMap((one) => (one.mac === mac && one.address !== address ? [{ ...one, node }] : [])),
  )
  const [first] = neighbours
  const where =
    first === undefined
      ? []
      : [
          `It has ${list(unique(neighbours.map((one) => one.address)))} as well (neighbour table of ${first.node}): that is where to find it.`,
        ]
  return {
    cause: "address-used-by-another-host",
    because: `another host has that address too, MAC ${mac}`,
    why: [`${mac} is no node of this cluster.`, ...where],
    fix: [
      {
        text: `take ${address} from that host: a static address, or a DHCP range that overlaps pool ${known.pool?.name ?? ""}`,
      },
      { text: "or take it out of the pool; troupe plan -f shows which Services would move" },
    ],
    see: [{ text: "on the switch: its MAC table says the port" }],
  }
}

/** Another node of the cluster answers: its kernel does so by itself, or its speaker believes that it leads. */
function node(known: Known, address: string, other: string, leader: string): Told {
  const seen = answersTo(known, "interfaces").find((one) => one.node === other)?.seen.interfaces ?? []
  const having = seen.filter(({ serviceAddresses }) => serviceAddresses.includes(address))
  const open = seen.find(({ arpIgnore, canAnnounce }) => canAnnounce && arpIgnore === 0)
  const [has] = having
  if (has !== undefined && (open !== undefined || address.includes(":")))
    return {
      cause: "node-kernel-answers",
      because: `the kernel of ${other} answers for it too`,
      why: [
        `${address} is an address of ${has.name} on ${other}, and arp_ignore is 0 on ${open?.name ?? "its interfaces"}.`,
        "kube-proxy in IPVS mode without strictARP does that.",
      ],
      fix: [
        {
          text: "set ipvs.strictARP to true, then restart kube-proxy",
          run: "kubectl -n kube-system edit configmap kube-proxy",
        },
      ],
      see: [{ text: `on ${other}`, run: `ip address show to ${address}` }],
    }
  const proxy = seen.find(({ proxyArp }) => proxyArp)
  if (proxy !== undefined)
    return {
      cause: "node-proxies-arp",
      because: `${other} answers ARP for others (proxy_arp)`,
      why: [
        `proxy_arp is 1 on ${proxy.name} of ${other}: its kernel answers for every address that it has a route to.`,
      ],
      fix: [
        {
          text: `switch it off on ${other}, and conf.all.proxy_arp as well`,
          run: `sysctl -w ${settingOf(proxy.name, "proxy_arp")}=0`,
        },
      ],
    }
  return {
    cause: "two-nodes-announce",
    because: `${other} announces it as well as ${leader}`,
    why: ["The speakers of the two nodes do not hear each other, so each believes that it leads."],
    fix: [
      { text: "let TCP and UDP port 7946 pass between all nodes" },
      { text: "see which speakers do not hear each other", run: "troupe status" },
    ],
  }
}

/** The node that leads is not found by those who ask. */
function lost(known: Known, address: string, asked: Asked): Finding | undefined {
  const concerned = asked.filter(({ seen }) => seen.some(({ leader }) => leader !== undefined))
  // One interface is enough: others of a node may be on other segments.
  const deaf = concerned.filter(({ seen }) => !seen.some(isFound))
  const leader = known.announced.layer2?.node ?? ""
  // The next in line asks the leader all the time, directly: it hears replies also where broadcasts are lost.
  const next = orderIn(known.announced.verdicts.get(leader)).find((node) => node !== leader)
  const impartial = concerned.filter(({ node }) => node !== next)
  const unheard = impartial.length > 0 && !impartial.some(({ seen }) => seen.some(hearsBroadcasts))
  if (deaf.length === 0 && !unheard) return undefined
  if (deaf.length === 0) return broadcastsLost(address, leader, impartial)
  const finds = ({ seen }: Asked[number]) =>
    seen.some(({ forLeadersOwnAddress: own }) => own !== undefined && own.replies.length > 0)
  // Who does not even find the node itself is on another segment; that matters only if nobody finds it.
  const cut = deaf.filter(finds)
  if (deaf.length < concerned.length && cut.length === 0) return undefined
  return unanswered(known, address, leader, cut.length > 0 ? cut : deaf)
}

function broadcastsLost(address: string, leader: string, asked: Asked): Finding {
  const sent = sum(asked, (one) => one.byBroadcast.requestsSent)
  const heard = sum(asked, (one) => one.byBroadcast.replies.length)
  const alone = sum(asked, (one) => one.toLeaderAlone?.requestsSent ?? 0)
  const answered = sum(asked, ({ toLeaderAlone }) =>
    Math.min(toLeaderAlone?.requestsSent ?? 0, toLeaderAlone?.replies.length ?? 0),
  )
  const name = protocolOf(address)
  return {
    cause: "arp-broadcasts-lost",
    effect: `does not answer at ${address}`,
    because: `${leader} does not get ${name} requests that are sent to all`,
    measured: `${heard} of ${sent} requests by broadcast were answered, ${answered} of ${alone} sent to the MAC of ${leader} alone`,
    why: ["The interface or the switch loses broadcasts. Wi-Fi, some cloud networks and some network cards do that."],
    fix: [{ text: `start the speakers with --layer2-promiscuous=INTERFACE, or repair the switch port of ${leader}` }],
    see: [{ text: `on ${leader}, where no request comes`, run: `tcpdump -pni any arp host ${address}` }],
  }
}

const sum = (asked: Asked, count: (one: AnswerersSeen) => number): number =>
  asked.reduce((total, { seen }) => total + seen.reduce((all, one) => all + count(one), 0), 0)

function unanswered(known: Known, address: string, leader: string, deaf: Asked): Finding {
  const macs = new Set(deaf.flatMap(({ seen }) => seen.map(({ ownMac }) => ownMac)))
  const heard = answersTo(known, "requestsHeard")
    .filter(({ node }) => node === leader)
    .flatMap(({ seen }) => seen.filter((one) => one.address === address))
    .flatMap(({ probes }) => probes.filter(({ mac }) => macs.has(mac)))
  const leaderWasAsked = answersTo(known, "requestsHeard").some(({ node }) => node === leader)
  const sent = sum(deaf, (one) => one.byBroadcast.requestsSent + (one.toLeaderAlone?.requestsSent ?? 0))
  const got = heard.reduce((total, one) => total + one.byBroadcast + one.toThisNodeAlone, 0)
  const replied = heard.reduce((total, one) => total + one.repliesSent, 0)
  const who = list(deaf.map(({ node }) => node))
  const name = protocolOf(address)
  const none = `${who} heard ${verb(deaf, "none", "none")}`
  const ownAddress = deaf.flatMap(({ seen }) => seen.flatMap((one) => one.forLeadersOwnAddress ?? []))
  const alive = ownAddress.find(({ replies }) => replies.length > 0)
  const effect = `does not answer at ${address}`
  const see = [{ text: `on ${leader}, and on ${deaf[0]?.node ?? ""}`, run: `tcpdump -ni any arp host ${address}` }]
  if (alive === undefined && ownAddress.length > 0)
    return {
      cause: "segment-split",
      effect,
      because: `${who} ${verb(deaf, "does", "do")} not reach ${leader} on the segment`,
      measured: `${plural(sent, "request")} by ${who}, no answer; ${leader} does not answer for its own address either`,
      why: ["The cable, switch port or VLAN of one of the nodes is the likely place."],
      fix: [{ text: `compare the VLANs of the switch ports of ${leader} and ${who}` }],
      see,
    }
  if (leaderWasAsked && got === 0)
    return {
      cause: "arp-requests-lost",
      ...requestsLost(address, leader),
      measured: `${leader} got 0 of ${sent} requests of ${who}`,
      why: [
        ...(alive === undefined ? [] : [`${name} requests for its own address ${alive.address} do arrive.`]),
        `Something drops requests for ${address}: a firewall (arptables, nftables) on ${leader}, or a switch that filters ARP.`,
      ],
      fix: letPass(known, address, leader),
      see,
    }
  if (leaderWasAsked && replied === 0)
    return {
      cause: "leader-does-not-reply",
      ...notAnswering(address, leader),
      measured: `${leader} got ${got} of ${sent} requests and sent 0 replies`,
      fix: askSpeaker(leader),
      see,
    }
  const guard = guarded(known, address)
  return {
    cause: "arp-replies-lost",
    ...(leaderWasAsked ? {} : { certainty: "probable" as const }),
    ...repliesLost(address, leader, leaderWasAsked),
    measured: leaderWasAsked
      ? `${leader} got ${got} of ${sent} requests and sent ${plural(replied, "reply", "replies")}; ${none} of them`
      : `${sent} requests of ${who} were not answered`,
    why: [
      ...(alive === undefined
        ? []
        : [`${name} replies for the own address of ${leader}, ${alive.address}, do arrive.`]),
      ...guard.why,
    ],
    fix: guard.fix,
    see,
  }
}

/** Those that have the same fate as the address. */
const neighboursOf = ({ pool }: Known, address: string): string =>
  pool === undefined ? address : `the addresses of pool ${pool.name}`

const letPass = (known: Known, address: string, leader: string): readonly Advice[] => [
  { text: `let ${protocolOf(address)} requests for ${neighboursOf(known, address)} pass` },
  { text: `on ${leader}`, run: "nft list ruleset; arptables -L" },
]

const askSpeaker = (leader: string): readonly Advice[] => [
  { run: `troupe status layer2 --node ${leader}` },
  { text: "if that does not say why, restart the speaker there" },
]

/** The usual reason why the replies of a node are lost. */
const guarded = (known: Known, address: string) => ({
  why: [
    "Something between the nodes drops replies for addresses that it does not know: anti-spoofing in a switch, hypervisor or cloud.",
  ],
  fix: [
    { text: `allow all nodes to answer for ${neighboursOf(known, address)}` },
    { text: "vSphere calls it forged transmits, OpenStack allowed address pairs, Proxmox the IP filter" },
    { text: "if that is not possible: announce the pool by BGP" },
  ],
})
