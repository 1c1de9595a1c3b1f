import test from "ava"
import { PoolAllocator } from "../../../../decisions/allocation/pool-allocator.ts"
import type { SharingConstraints } from "../../../../decisions/allocation/sharing-constraints.ts"
import { describeRefusal } from "../../../../decisions/allocation/reasons.ts"
import type { IPAddressPoolSpec } from "../../../../config/objects.ts"
import type { IpFamily, Ip } from "../../../../protocols/ip.ts"
import { poolsOf } from "../../../support/pools.ts"

const allocatorFor = (spec: IPAddressPoolSpec): PoolAllocator => {
  const pool = poolsOf({ p: spec }).get("p")
  if (pool === undefined) throw new Error("no pool")
  return new PoolAllocator(pool)
}
const terms = (key: string, more: Partial<SharingConstraints> = {}): SharingConstraints => ({
  key,
  ports: ["TCP/80"],
  sharing: "",
  backend: "",
  ...more,
})
const take = (table: PoolAllocator, c: SharingConstraints, ...families: IpFamily[]): string => {
  const answer = table.find(c, families.length > 0 ? families : ["ipv4"])
  return answer.ok ? assign(table, c, ...answer.value) : describeRefusal(answer.error)
}
const assign = (table: PoolAllocator, c: SharingConstraints, ...addresses: string[]): string => {
  const answer = table.assign(c, addresses as Ip[])
  return answer.ok ? answer.value.join(" ") : describeRefusal(answer.error)
}

test("the lowest free address of the first block is used, then the next block", (t) => {
  const table = allocatorFor({ addresses: ["10.0.1.0/31", "10.0.0.7/32"] })
  t.is(take(table, terms("a")), "10.0.1.0")
  t.is(take(table, terms("b")), "10.0.1.1")
  t.is(take(table, terms("c")), "10.0.0.7")
  t.is(take(table, terms("d")), "no available IPs in pool p")
  table.release("b")
  table.release("a")
  t.is(take(table, terms("d")), "10.0.1.0")
  t.is(take(table, terms("e")), "10.0.1.1")
})

test("a requested address is skipped until it is released", (t) => {
  const table = allocatorFor({ addresses: ["10.0.0.0/29"] })
  t.is(assign(table, terms("named"), "10.0.0.1"), "10.0.0.1")
  t.is(take(table, terms("a")), "10.0.0.0")
  t.is(take(table, terms("b")), "10.0.0.2")
  table.release("named")
  table.release("named")
  t.is(take(table, terms("c")), "10.0.0.1")
})

test("avoidBuggyIPs leaves out .0 and .255", (t) => {
  const table = allocatorFor({ addresses: ["10.0.0.254-10.0.1.1"], avoidBuggyIPs: true })
  t.is(take(table, terms("a")), "10.0.0.254")
  t.is(take(table, terms("b")), "10.0.1.1")
  t.is(take(table, terms("c")), "no available IPs in pool p")
  t.is(assign(table, terms("c"), "10.0.0.255"), '["10.0.0.255"] is not allowed in config')
})

test("a dual-stack request gets both families or none", (t) => {
  const table = allocatorFor({ addresses: ["10.0.0.0/31", "fc00::/128"] })
  t.is(take(table, terms("a"), "ipv4", "ipv6"), "10.0.0.0 fc00::")
  t.is(take(table, terms("b"), "ipv4", "ipv6"), "no available IPs in pool p for dual IPFamily")
  t.is(take(table, terms("b"), "ipv6"), "no available IPs in pool p for IPv6 IPFamily")
  t.is(take(table, terms("b")), "10.0.0.1")
  t.is(take(table, terms("c"), "ipv6"), "no available IPs in pool p")
})

test("a search changes nothing", (t) => {
  const table = allocatorFor({ addresses: ["10.0.0.0/31", "fc00::/128"] })
  take(table, terms("a"))
  t.deepEqual(table.find(terms("a"), ["ipv6"]), { ok: true, value: ["fc00::"] as Ip[] })
  t.deepEqual(table.assignments.get("a")?.addresses, ["10.0.0.0" as Ip])
  t.is(take(table, terms("b"), "ipv6"), "fc00::")
})

const k = { sharing: "k" }
for (const [name, first, second, expected] of [
  ["same key, other port", k, { ...k, ports: ["TCP/81"] }, "10.0.0.1"],
  ["same port, other protocol", k, { ...k, ports: ["UDP/80"] }, "10.0.0.1"],
  ["same port", k, k, 'port TCP/80 is already in use on "10.0.0.1"'],
  ["no key", {}, {}, 'can\'t change sharing key for "second", address also in use by first'],
  ["key on one only", k, {}, 'can\'t change sharing key for "second", address also in use by first'],
  ["other key", k, { sharing: "q" }, 'can\'t change sharing key for "second", address also in use by first'],
  [
    "other backend",
    { ...k, backend: "a=b" },
    { ...k, ports: ["TCP/81"] },
    '"second" can\'t share the address of first: the sharing keys are equal, but both need the same externalTrafficPolicy and, if it is Local, the same selector',
  ],
  ["same backend", { ...k, backend: "a=b" }, { ...k, backend: "a=b", ports: ["TCP/81"] }, "10.0.0.1"],
] as const)
  test(`sharing: ${name}`, (t) => {
    const table = allocatorFor({ addresses: ["10.0.0.0/24"] })
    assign(table, terms("first", first), "10.0.0.1")
    t.is(assign(table, terms("second", second), "10.0.0.1"), expected)
  })

test("only the sole holder of an address may change its sharing terms", (t) => {
  const table = allocatorFor({ addresses: ["10.0.0.0/24"] })
  assign(table, terms("a"), "10.0.0.1")
  t.is(assign(table, terms("a", k), "10.0.0.1"), "10.0.0.1")
  t.is(assign(table, terms("b", { ...k, ports: ["TCP/81"] }), "10.0.0.1"), "10.0.0.1")
  t.is(assign(table, terms("a"), "10.0.0.1"), 'can\'t change sharing key for "a", address also in use by b')
  table.release("b")
  t.is(assign(table, terms("a"), "10.0.0.1"), "10.0.0.1")
})

test("a shared address is offered when it is lower than any free one", (t) => {
  const table = allocatorFor({ addresses: ["10.0.0.0/30"] })
  take(table, terms("a", k))
  t.is(take(table, terms("b", { ...k, ports: ["TCP/81"] })), "10.0.0.0")
  t.is(take(table, terms("c", k)), "10.0.0.1")
  t.is(table.getCounters().assigned.ipv4, 2n)
  table.release("a")
  t.is(take(table, terms("d", k)), "10.0.0.0", "the port is free again")
})

for (const [addresses, avoidBuggyIPs, ipv4, ipv6] of [
  [["10.0.0.0/24"], false, 256n, 0n],
  [["10.0.0.0/23"], true, 508n, 0n],
  [["10.0.0.0/25"], true, 127n, 0n],
  [["10.0.0.255/32", "10.0.1.0/31"], true, 1n, 0n],
  [["10.0.0.1/32", "fc00::/120"], true, 1n, 256n],
  [["fc00::/64", "fc01::/64"], false, 0n, 9223372036854775807n],
] as const)
  test(`capacity of ${addresses.join(" ")}${avoidBuggyIPs ? " without buggy ones" : ""}`, (t) =>
    t.deepEqual(allocatorFor({ addresses, avoidBuggyIPs }).getCounters().available, { ipv4, ipv6 }))
