import test from "ava"
import type { NetworkInterface } from "../../../../common/host-network.ts"
import { getAnnouncementLocation } from "../../../../actors/layer2/answers.ts"
import { compileInterfacePattern, decideInterfaceUse } from "../../../../actors/layer2/selection.ts"

const linkLocal = { address: "fe80::1", prefixLength: 64, tentative: false }
const ethernet: NetworkInterface = {
  name: "eth0",
  index: 2,
  mac: Uint8Array.of(2, 0, 0, 0, 0, 10),
  up: true,
  broadcast: true,
  noArp: false,
  loopback: false,
  hasMaster: false,
  addresses: [linkLocal],
}

/** MetalLB's shipped list, joined as its configuration file is. */
const shipped = [
  "^docker.*",
  "^cbr.*",
  "^dummy.*",
  "^virbr.*",
  "^lxcbr.*",
  "^veth.*",
  "^lo$",
  "^cali.*",
  "^tunl.*",
  "^flannel.*",
  "^kube-ipvs.*",
  "^cni.*",
  "^nodelocaldns.*",
  "^lxc.*",
]
  .map((pattern) => `(${pattern})`)
  .join("|")

function judge(change: Partial<NetworkInterface>, pattern?: string) {
  const exclude = compileInterfacePattern("excludeInterfaces", pattern)
  if (!exclude.ok) throw new Error(exclude.error.message)
  const { decision, reasons } = decideInterfaceUse({ ...ethernet, ...change }, exclude.value)
  return { ...decision, reasons: reasons.map(({ rule }) => rule).join() }
}

const foreign = { isPresent: true, arp: false, ndp: false, reasons: "foreign-mac" }
const used = { isPresent: true, arp: true, ndp: true, reasons: "" }
const vrrpMac = (family: number) => Uint8Array.of(0, 0, 0x5e, 0, family, 51)
const withAddress = (address: string) => [linkLocal, { address, prefixLength: 16, tentative: false }]

const rules: readonly [name: string, change: Partial<NetworkInterface>, expected: ReturnType<typeof judge>][] = [
  ["an ordinary one", {}, { isPresent: true, arp: true, ndp: true, reasons: "" }],
  ["without carrier", { up: false }, { isPresent: true, arp: false, ndp: false, reasons: "down" }],
  ["a bridge port", { hasMaster: true }, { isPresent: true, arp: false, ndp: false, reasons: "has-master" }],
  ["without ARP", { noArp: true }, { isPresent: true, arp: false, ndp: false, reasons: "no-arp" }],
  ["a guest's macvtap", { kind: "macvtap", addresses: [linkLocal] }, foreign],
  ["a macvtap on which DHCP has failed", { kind: "macvtap", addresses: withAddress("169.254.7.7") }, foreign],
  ["a macvtap that the host uses", { kind: "macvtap", addresses: withAddress("10.0.0.7") }, used],
  ["a VRRP backup", { kind: "macvlan", mac: vrrpMac(1), addresses: [] }, foreign],
  ["a VRRP backup for IPv6", { kind: "macvlan", mac: vrrpMac(2), addresses: [linkLocal] }, foreign],
  ["a VRRP master", { kind: "macvlan", mac: vrrpMac(1), addresses: withAddress("10.0.0.7") }, used],
  ["another macvlan", { kind: "macvlan", addresses: [linkLocal] }, used],
  ["a VLAN without addresses", { addresses: [] }, { isPresent: true, arp: true, ndp: false, reasons: "no-link-local" }],
  [
    "a tentative link-local address",
    { addresses: [{ ...linkLocal, tentative: true }] },
    { isPresent: true, arp: true, ndp: false, reasons: "no-link-local" },
  ],
  [
    "only a global IPv6 address",
    { addresses: [{ ...linkLocal, address: "2001:db8::1" }] },
    { isPresent: true, arp: true, ndp: false, reasons: "no-link-local" },
  ],
  [
    "the far end of fe80::/10",
    { addresses: [{ ...linkLocal, address: "febf::1" }] },
    { isPresent: true, arp: true, ndp: true, reasons: "" },
  ],
  ["without broadcast", { broadcast: false }, { isPresent: true, arp: false, ndp: true, reasons: "no-broadcast" }],
  [
    "a tunnel",
    { broadcast: false, mac: new Uint8Array(0), addresses: [] },
    { isPresent: true, arp: false, ndp: false, reasons: "no-broadcast,no-link-local" },
  ],
]
for (const [name, change, expected] of rules) {
  test(`interface selection: ${name}`, (t) => t.deepEqual(judge(change), expected))
}

test("an excluded interface is always ignored", (t) => {
  const excluded = { isPresent: false, arp: false, ndp: false, reasons: "excluded" }
  for (const name of ["docker0", "veth12ab", "lo", "cali9", "lxc1"]) t.deepEqual(judge({ name }, shipped), excluded)
  for (const name of ["eth0", "lo1", "ens5.100", "mydocker"]) t.true(judge({ name }, shipped).arp, name)
})

test("the pattern matches anywhere in the name, and leading Go flags apply", (t) => {
  t.false(judge({ name: "myveth0" }, "veth").isPresent)
  t.false(judge({ name: "ETH0" }, "(?i)^eth").isPresent)
  t.true(judge({ name: "eth0" }, "").isPresent)
})

test("Go's own syntax matches the same names as in MetalLB", (t) => {
  const rows = [
    ["(^veth.*)|(^lo$)|(^kube-ipvs.*)", "kube-ipvs0", "lo0"],
    ["^eth[[:digit:]]+$", "eth10", "ethd]"],
    ["^[^[:upper:][:punct:]]+$", "eth0", "eth0.5"],
    ["\\Aeth0\\z", "eth0", "Aeth0z"],
    ["^\\Qeth0.5\\E$", "eth0.5", "eth005"],
    ["((?i)^eth|^ens)|(^lo$)", "ENS3", "LO"],
    ["^(?i)eth", "ETH0", "veth0"],
    ["[^]]x", "ax", "]x"],
    ["^\\pL+$", "eth", "eth0"],
    ["\\x{65}th", "eth0", "ath0"],
    ["[[:^alpha:]]", "eth0", "eth"],
    ["^(?P<kind>veth)\\d", "veth1", "vethd"],
    ["^a\\\\A$", "a\\A", "a"],
  ] as const
  for (const [pattern, matches, other] of rows) {
    t.false(judge({ name: matches }, pattern).isPresent, pattern)
    t.true(judge({ name: other }, pattern).isPresent, pattern)
  }
  t.false(compileInterfacePattern("excludeInterfaces", "eth(?!0)").ok, "Go has no lookahead")
})

test("the error for an invalid pattern names the field and the pattern", (t) => {
  const compiled = compileInterfacePattern("excludeInterfaces", "^(eth")
  if (compiled.ok) return t.fail()
  t.is(compiled.error.field, "excludeInterfaces")
  t.is(compiled.error.pattern, "^(eth")
})

test("an interface answers only for own addresses that select it", (t) => {
  t.is(getAnnouncementLocation("eth0", { role: "own", interfaces: "all" }), "on-this-interface")
  t.is(getAnnouncementLocation("eth0", { role: "own", interfaces: ["eth0", "eth1"] }), "on-this-interface")
  t.is(getAnnouncementLocation("eth2", { role: "own", interfaces: ["eth0", "eth1"] }), "on-other-interface")
  t.is(getAnnouncementLocation("eth0", { role: "standby", interfaces: "all" }), undefined)
})
