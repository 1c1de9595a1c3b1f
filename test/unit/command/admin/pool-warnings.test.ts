import test from "ava"
import { checkManifests } from "../../../../command/admin/manifests/check.ts"

function check(annotations: Readonly<Record<string, string>>): string {
  const [apiVersion, namespace] = ["metallb.io/v1beta1", "metallb-system"]
  const objects = [
    {
      apiVersion,
      kind: "IPAddressPool",
      metadata: { name: "p", namespace, annotations },
      spec: { addresses: ["192.0.2.8/29"] },
    },
    { apiVersion, kind: "L2Advertisement", metadata: { name: "all", namespace } },
    {
      apiVersion: "v1",
      kind: "Node",
      metadata: { name: "n1" },
      status: { addresses: [{ type: "InternalIP", address: "192.0.2.11" }] },
    },
  ]
  const manifests = objects.map((object) => ({ object, findLine: () => 1 }))
  const { findings } = checkManifests(manifests, [], { mode: "native", installNamespace: namespace, isComplete: true })
  return findings.map(({ severity, text }) => `${severity}: ${text}`).join("\n")
}

test("config check warns about a node's address in a pool, unless it is excluded", (t) => {
  t.regex(check({}), /^warning: 192.0.2.11 is also the address of node n1\./)
  t.is(check({ "troupe.dev/exclude": "192.0.2.11" }), "")
})

test("config check reports invalid and ineffective pool annotations", (t) => {
  t.regex(
    check({ "troupe.dev/exclude": "192.0.2.11,192.0.3.1" }),
    /^warning: .*192.0.3.1\/32, which is not in this pool$/,
  )
  t.regex(check({ "troupe.dev/exclude": "router" }), /^error: .*pool p: invalid troupe.dev\/exclude entry "router"/)
})

test("config check names the rule that troupe.dev/keep-host-bits breaks", (t) => {
  const keep = (bits: string) => check({ "troupe.dev/exclude": "192.0.2.11", "troupe.dev/keep-host-bits": bits })
  t.is(keep("ipv6=64, ipv4=8"), "")
  for (const bits of ["", "64", "ipv4=0", "ipv4=8,ipv4=9"])
    t.regex(keep(bits), /^error: .*must be ipv4=BITS, ipv6=BITS/)
  t.regex(keep("ipv4=32"), /^error: .*ipv4 must be 1 to 31$/)
  t.regex(keep("ipv4=1"), /^error: .*all ipv4 ranges must lie in one \/31, but 192.0.2.\S+ is not within 192.0.2.\S+$/)
})

test("config check gives the real range of an excluded CIDR with host bits", (t) => {
  t.regex(
    check({ "troupe.dev/exclude": "192.0.2.14, 192.0.2.10/30" }),
    /^warning: in troupe.dev\/exclude, 192.0.2.10\/30 means 192.0.2.8-192.0.2.11\./,
  )
  t.is(check({ "troupe.dev/exclude": "192.0.2.8/30" }), "")
})
