// Tests a node's claims under the policy `sticky` over time.
import test from "ava"
import {
  type StickyClaimState,
  type StickyAddress,
  advanceStickyClaims,
} from "../../../../actors/announcer/sticky-claims.ts"
import { hashIpAddress } from "../../../../cluster/node-meta.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { ip } from "../../../support/announcer/objects.ts"

const web = ip("192.0.2.10")
const db = ip("192.0.2.11")
const nothing: StickyClaimState = { claims: [], sinceMs: new Map(), dueMs: Number.POSITIVE_INFINITY }
const held = (...of: readonly (readonly [Ip, Partial<StickyAddress>])[]): ReadonlyMap<Ip, StickyAddress> =>
  new Map(of.map(([address, over]) => [address, { isDefaultLeader: true, isTakenOver: false, ...over }]))
const none = () => undefined
const claim = (address: Ip, epoch: number) => ({ address: hashIpAddress(address), epoch })

test("an address is claimed after two seconds of answering", (t) => {
  let now = advanceStickyClaims(nothing, held([web, {}]), none, 1000)
  t.deepEqual([now.claims, now.dueMs], [[], 3000])
  now = advanceStickyClaims(now, held([web, {}]), none, 2999)
  t.deepEqual([now.claims, now.dueMs], [[], 3000])
  t.deepEqual(advanceStickyClaims(now, held([web, {}]), none, 3000).claims, [claim(web, 1)])
  const broken = advanceStickyClaims(now, held(), none, 2999)
  t.deepEqual([broken.claims, broken.dueMs], [[], Number.POSITIVE_INFINITY])
  t.is(advanceStickyClaims(broken, held([web, {}]), none, 3000).dueMs, 5000)
})

test("an address that was taken over is claimed at once, with a higher epoch", (t) => {
  const epochs = new Map([[hashIpAddress(web), 7]])
  const now = advanceStickyClaims(
    nothing,
    held([web, { isTakenOver: true }], [db, {}]),
    (address) => epochs.get(address),
    0,
  )
  t.deepEqual([now.claims, now.dueMs], [[claim(web, 8)], 2000])
})

test("a claim keeps its epoch, and ends when the address is not answered for", (t) => {
  const before = { ...nothing, claims: [claim(web, 3), claim(db, 1)] }
  const now = advanceStickyClaims(before, held([web, {}]), () => 9, 0)
  t.deepEqual(now.claims, [claim(web, 3)])
})

test("claims that differ from the hash order come first", (t) => {
  const addresses = Array.from({ length: 20 }, (_, i) => ip(`192.0.2.${i}`))
  const now = advanceStickyClaims(
    nothing,
    held(...addresses.map((address, i) => [address, { isDefaultLeader: i % 2 === 0, isTakenOver: true }] as const)),
    none,
    0,
  )
  const unusual = new Set(addresses.filter((_, i) => i % 2 === 1).map(hashIpAddress))
  t.true(now.claims.slice(0, 10).every(({ address }) => unusual.has(address)))
  t.is(now.claims.length, 20)
})

test("later claims do not displace an existing one", (t) => {
  const addresses = Array.from({ length: 20 }, (_, i) => ip(`192.0.2.${i}`))
  const taken = (from: readonly Ip[]) =>
    held(...from.map((address) => [address, { isDefaultLeader: false, isTakenOver: true }] as const))
  const first = advanceStickyClaims(nothing, taken(addresses.slice(10)), none, 0)
  const then = advanceStickyClaims(first, taken(addresses), none, 0)
  t.deepEqual(then.claims.slice(0, 10), first.claims)
})

test("the epoch is capped at 16 bits", (t) => {
  t.deepEqual(advanceStickyClaims(nothing, held([web, { isTakenOver: true }]), () => 65_535, 0).claims, [
    claim(web, 65_535),
  ])
})
