import test from "ava"
import {
  receiveMembers,
  type GossipMembership,
  initialMembership,
  endDiscovery,
  startDiscovery,
} from "../../../../actors/announcer/members.ts"
import type { Member } from "../../../../cluster/messages.ts"

const addresses = { a: "10.0.0.1", b: "10.0.0.2", c: "10.0.0.3" }
const pods = Object.values(addresses)
const ring = (states: Partial<Record<keyof typeof addresses, Member["state"]>>): Member[] =>
  Object.entries(states).map(([name, state]) => ({
    name,
    address: addresses[name as keyof typeof addresses],
    port: 7946,
    state,
  }))
const inForce = ({ speakers }: GossipMembership) => (speakers === "unknown" ? speakers : [...speakers].join(""))

test("alive and suspect members count, dead and departed ones do not", (t) => {
  t.is(inForce(receiveMembers(initialMembership, ring({ a: "alive", b: "suspect", c: "dead" }), pods)), "ab")
  t.is(inForce(receiveMembers(initialMembership, ring({ a: "alive", b: "left" }), [])), "a")
})

test("an incomplete member list is accepted only after the start-up wait", (t) => {
  const alone = receiveMembers(initialMembership, ring({ a: "alive" }), pods)
  t.is(inForce(alone), "unknown")
  t.is(inForce(endDiscovery(alone)), "a")
  t.is(inForce(receiveMembers(alone, ring({ a: "alive", b: "alive", c: "alive" }), pods)), "abc")
})

test("no member list is accepted before the Pods are listed", (t) => {
  t.is(inForce(receiveMembers(initialMembership, ring({ a: "alive", b: "alive" }), undefined)), "unknown")
})

test("after the start-up wait, every member list is accepted", (t) => {
  const settled = receiveMembers(initialMembership, ring({ a: "alive", b: "alive", c: "alive" }), pods)
  t.is(inForce(receiveMembers(settled, ring({ a: "alive" }), pods)), "a")
})

test("restarted gossip must list all previous speakers, alive or dead", (t) => {
  const before = startDiscovery(receiveMembers(initialMembership, ring({ a: "alive", b: "alive" }), []))
  const alone = receiveMembers(before, ring({ a: "alive" }), [])
  t.is(inForce(alone), "ab")
  t.is(inForce(receiveMembers(alone, ring({ a: "alive", b: "dead" }), [])), "a")
})

test("the start-up wait does not end without a member list", (t) => {
  t.is(inForce(endDiscovery(initialMembership)), "unknown")
  t.false(endDiscovery(initialMembership).hasDiscoveryEnded)
})
