import test from "ava"
import {
  withLatestGossipMembers,
  type GossipMembersForLayer2Election,
  initialGossipMembersForLayer2Election,
  stopWaitingForMissingGossipMembers,
  startWaitingForSpeakerDiscovery,
} from "../../../../actors/announcer/members.ts"
import type { GossipMember } from "../../../../cluster/messages.ts"

const addresses = { a: "10.0.0.1", b: "10.0.0.2", c: "10.0.0.3" }
const pods = Object.values(addresses)
const ring = (states: Partial<Record<keyof typeof addresses, GossipMember["state"]>>): GossipMember[] =>
  Object.entries(states).map(([name, state]) => ({
    name,
    address: addresses[name as keyof typeof addresses],
    port: 7946,
    state,
  }))
const inForce = ({ speakers }: GossipMembersForLayer2Election) =>
  speakers === "unknown" ? speakers : [...speakers].join("")

test("alive and suspect members count, dead and departed ones do not", (t) => {
  t.is(
    inForce(
      withLatestGossipMembers(
        initialGossipMembersForLayer2Election,
        ring({ a: "alive", b: "suspect", c: "dead" }),
        pods,
      ),
    ),
    "ab",
  )
  t.is(
    inForce(withLatestGossipMembers(initialGossipMembersForLayer2Election, ring({ a: "alive", b: "left" }), [])),
    "a",
  )
})

test("an incomplete member list is accepted only after the start-up wait", (t) => {
  const alone = withLatestGossipMembers(initialGossipMembersForLayer2Election, ring({ a: "alive" }), pods)
  t.is(inForce(alone), "unknown")
  t.is(inForce(stopWaitingForMissingGossipMembers(alone)), "a")
  t.is(inForce(withLatestGossipMembers(alone, ring({ a: "alive", b: "alive", c: "alive" }), pods)), "abc")
})

test("no member list is accepted before the Pods are listed", (t) => {
  t.is(
    inForce(
      withLatestGossipMembers(initialGossipMembersForLayer2Election, ring({ a: "alive", b: "alive" }), undefined),
    ),
    "unknown",
  )
})

test("after the start-up wait, every member list is accepted", (t) => {
  const settled = withLatestGossipMembers(
    initialGossipMembersForLayer2Election,
    ring({ a: "alive", b: "alive", c: "alive" }),
    pods,
  )
  t.is(inForce(withLatestGossipMembers(settled, ring({ a: "alive" }), pods)), "a")
})

test("restarted gossip must list all previous speakers, alive or dead", (t) => {
  const before = startWaitingForSpeakerDiscovery(
    withLatestGossipMembers(initialGossipMembersForLayer2Election, ring({ a: "alive", b: "alive" }), []),
  )
  const alone = withLatestGossipMembers(before, ring({ a: "alive" }), [])
  t.is(inForce(alone), "ab")
  t.is(inForce(withLatestGossipMembers(alone, ring({ a: "alive", b: "dead" }), [])), "a")
})

test("the start-up wait does not end without a member list", (t) => {
  t.is(inForce(stopWaitingForMissingGossipMembers(initialGossipMembersForLayer2Election)), "unknown")
  t.false(stopWaitingForMissingGossipMembers(initialGossipMembersForLayer2Election).hasDiscoveryEnded)
})
