import type { Pool } from "../../config/snapshot.ts"
import { type Ip, type IpFamily, ipFromNumber, ipToNumber, getIpFamily } from "../../protocols/ip.ts"
import type { AddressRange } from "../../protocols/ip-range.ts"
import { type Prefix, toEnclosingPrefix } from "../../protocols/prefix.ts"
import { computeElectionDigest } from "../announcement/election.ts"
import { isBuggyAddress, listAssignableRanges } from "./capacity.ts"

/** How many free addresses are asked about in each of the two places where the controller may go on. */
export const lookAhead = 8

/**
 * Returns the addresses of one family that a pool will probably assign next, and those among them that other hosts are known to
 * have. These are the lowest free ones, and those behind the last in use, because a speaker cannot see which are retained.
 */
export function listNextFree(
  pool: Pool,
  family: IpFamily,
  used: Pick<ReadonlySet<Ip>, "has" | "keys">,
  taken: Pick<ReadonlySet<Ip>, "has">,
): readonly Ip[] {
  const ranges = listAssignableRanges(pool).filter((range) => range.family === family)
  const pick = (from: readonly AddressRange[]) => {
    const picked: Ip[] = []
    let left = lookAhead
    for (const { first, last } of from)
      for (let number = first; number <= last && left > 0; number++) {
        const address = ipFromNumber(number, family)
        if (used.has(address) || pool.reservations?.has(address)) continue
        if (pool.avoidBuggyIPs && isBuggyAddress(number, family)) continue
        picked.push(address)
        if (!taken.has(address)) left--
      }
    return picked
  }

  const numbers = [...used.keys()].filter((address) => getIpFamily(address) === family).map(ipToNumber)
  const findHighest = ({ first, last }: AddressRange) =>
    numbers.reduce((highest, number) => (number > highest && number <= last ? number : highest), first - 1n)
  const index = ranges.findLastIndex((range) => findHighest(range) >= range.first)
  const behind = ranges.slice(Math.max(0, index)).map((range) => ({ ...range, first: findHighest(range) + 1n }))
  return [...new Set([...pick(ranges), ...pick(behind)])]
}

/** What the segment has said about one address. Times are monotonic. */
export interface Inquiry {
  readonly askedMs: number
  /** False if no link can have a host with this address. */
  readonly isAskable: boolean
  /** When each MAC last answered. */
  readonly macs: Map<string, number>
  /** When it was last asked about so often that a missing answer means something. */
  completeMs?: number
}

/** Returns the two last and the two first addresses. One of each pair may be a subnet's own, for which nobody answers. */
export function listEnds(ranges: readonly AddressRange[]): readonly Ip[] {
  const [low, high] = [ranges[0], ranges.at(-1)]
  if (low === undefined || high === undefined) return []
  const top = [high.last, high.last - 1n].filter((number) => number >= high.first)
  const bottom = [low.first, low.first + 1n].filter((number) => number <= low.last)
  return [...top, ...bottom].map((number) => ipFromNumber(number, low.family))
}

interface Answers {
  readonly mac: string
  readonly isRouter: boolean
  /** The addresses of one pool that were asked about. */
  readonly known: ReadonlyMap<Ip, Inquiry>
  readonly ends: readonly Ip[]
  /** True for the address of a Node or a Service. */
  readonly isOwn: (ip: Ip) => boolean
  /** Silence from before this time is to be confirmed. */
  readonly staleMs: number
}

/**
 * Says whether a MAC answers for `some` addresses of a pool or for `all`, and which address to ask about next. A router may leave out
 * the addresses that it knows to be in use.
 */
export function judgeAnswers({ mac, isRouter, known, ends, isOwn, staleMs }: Answers) {
  const unanswered = [...new Set([...ends, ...known.keys()])].filter((ip) => {
    const inquiry = known.get(ip)
    return inquiry === undefined || (inquiry.isAskable && !inquiry.macs.has(mac))
  })
  const answered = known
    .values()
    .filter(({ macs }) => macs.has(mac))
    .toArray()
  const free = unanswered.filter((ip) => !isOwn(ip) && !known.get(ip)?.macs.size)
  const missing = isRouter && answered.length > unanswered.length - free.length ? free : unanswered
  const latestMs = Math.max(...missing.map((ip) => known.get(ip)?.completeMs ?? -Infinity))
  const verdict = latestMs > -Infinity ? "some" : missing.some((ip) => ends.includes(ip)) ? "unknown" : "all"
  return { verdict, open: latestMs > staleMs ? undefined : missing[0] } as const
}

/**
 * Returns a test of whether `self` looks after a pool: it has the lowest digest among the speakers that may announce the pool and,
 * if possible, are in its subnet. Without `subnets`, each node counts as a speaker. The test ends at the first lower digest.
 */
export function createScoutTest(self: string, subnets?: ReadonlyMap<string, readonly Prefix[]>) {
  const links = [...(subnets ?? [])].flatMap(([node, prefixes]) => prefixes.map((prefix) => ({ node, ...prefix })))
  const bySubnet = new Map<string, Set<string>>()
  for (const { text, node } of links) bySubnet.set(text, (bySubnet.get(text) ?? new Set<string>()).add(node))
  const sizes = [...new Map(links.map((link) => [`${link.family}${link.length}`, link])).values()]
  return ({ name, blocks, l2Advertisements }: Pool): boolean => {
    const isCandidate = (node: string) =>
      subnets?.has(node) !== false && l2Advertisements.some(({ nodes }) => nodes.has(node))
    const listSubnets = ({ address, family }: Prefix) =>
      sizes.flatMap((size) => (size.family === family ? toEnclosingPrefix(address, size.length).text : []))
    const near = [...new Set(blocks.flatMap(listSubnets))].flatMap((text) => bySubnet.get(text) ?? [])
    const groups = near.some((nodes) => nodes.values().some(isCandidate))
      ? near
      : l2Advertisements.map(({ nodes }) => nodes)
    const digest = computeElectionDigest(self, name)
    const isBetter = (node: string) => isCandidate(node) && computeElectionDigest(node, name) < digest
    const isRunning = isCandidate(self) && groups.some((nodes) => nodes.has(self))
    return isRunning && !groups.some((nodes) => nodes.values().some(isBetter))
  }
}
