import test from "ava"
import { maxSourceRanges } from "../../../../config/objects.ts"
import { decidePing, planPing } from "../../../../decisions/nat/ping.ts"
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
})

test("ranges of only the other family admit everybody, as in kube-proxy, unless the list was cut short", (t) => {
  const decide = (count: number) =>
    decidePing(serviceIp, buildServed([], { sourceRanges: Array.from({ length: count }, (_, i) => `fd00:${i}::/64`) }))
  t.deepEqual([decide(1), decide(maxSourceRanges)], ["all", undefined])
})

test("a request goes to an address of its interface or of the node, also to one on lo, and a Pod's interface changes nothing", (t) => {
  const [lo, veth] = [buildLink("lo", "127.0.0.1/8", "::1/128", "10.0.0.11/32"), buildLink("veth1", "fe80::1/64")]
  const links = [lo, buildLink("kube-ipvs0", "192.0.2.201/32"), buildLink("eth0", "192.0.2.11/24"), veth]
  t.deepEqual(planPing("ipv4", links, new Set()), { interfaces: ["eth0"], fallback: "192.0.2.11" })
  t.deepEqual(planPing("ipv4", [lo, veth], new Set()), { interfaces: [], fallback: "10.0.0.11" })
  t.deepEqual(planPing("ipv6", links, new Set()), { interfaces: [], fallback: undefined })
})
