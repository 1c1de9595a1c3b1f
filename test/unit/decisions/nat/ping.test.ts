import test from "ava"
import { decidePing, planPing } from "../../../../decisions/nat/ping.ts"
import type { Ip } from "../../../../protocols/ip.ts"
import { buildLink, buildServed, serviceIp } from "../../../support/nat.ts"

const open = buildServed([])

test("an address answers only while it is announced, and not if it is from DHCP", (t) => {
  t.is(decidePing(serviceIp, open), "all")
  t.is(decidePing(serviceIp, { ...open, announced: "elsewhere" }), "all")
  t.is(decidePing(serviceIp, { ...open, announced: "no" }), undefined)
  t.is(decidePing(serviceIp, { ...open, isLeased: true }), undefined)
})

test("an address answers whom any of its Services admits", (t) => {
  const share = (...ranges: readonly (string | undefined)[]) =>
    decidePing(serviceIp, {
      ...open,
      services: ranges.flatMap((range) => buildServed([], range ? { sourceRanges: [range] } : {}).services),
    })
  t.deepEqual(share("10.0.0.0/8", "172.16.0.0/12"), [
    { address: "10.0.0.0", length: 8 },
    { address: "172.16.0.0", length: 12 },
  ])
  t.is(share("10.0.0.0/8", undefined), "all")
  t.is(share("fd00::/8"), undefined)
})

test("the addresses of nodes and of IPVS get no rule, and a Pod's interface changes none", (t) => {
  const wanted = new Map(["192.0.2.200", "192.0.2.201", "192.0.2.12"].map((ip) => [ip as Ip, "all" as const]))
  const links = [
    buildLink("lo", "127.0.0.1/8"),
    buildLink("kube-ipvs0", "192.0.2.201/32"),
    buildLink("eth0", "192.0.2.11/24"),
    buildLink("veth1", "fe80::1/64"),
  ]
  t.deepEqual(planPing("ipv4", wanted, links, ["192.0.2.11", "192.0.2.12"]), {
    addresses: new Map([[serviceIp, "all"]]),
    interfaces: ["eth0"],
    fallback: "192.0.2.11",
  })
  t.is(planPing("ipv6", wanted, links, []), undefined)
  t.like(planPing("ipv6", new Map([["fd00::1" as Ip, "all"]]), links, []), { interfaces: [] })
})
