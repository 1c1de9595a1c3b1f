import { writeFileSync } from "node:fs"
import path from "node:path"
import { mock } from "node:test"
import test from "ava"
import type { BgpMode } from "../../../../config/modes.ts"
import { checkManifests } from "../../../../command/admin/manifests/check.ts"
import { parseManifests } from "../../../../command/admin/manifests/parse.ts"
import { readInput } from "../../../../command/admin/manifests/input.ts"
import { parseYamlObject } from "../../../../command/cli/check/metallb/environment.ts"
import { readKubeconfig } from "../../../../kubernetes/client/connection/kubeconfig/files.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

const options = { mode: "native" as BgpMode, installNamespace: "metallb-system", isComplete: false }

/** Returns the findings of `config check` as `severity line object field: text`. */
function check(text: string, more: Partial<typeof options> = {}): string[] {
  const { manifests, errors } = parseManifests([{ name: "f", text }])
  const { findings, valid } = checkManifests(manifests, errors, { ...options, ...more })
  if (valid === findings.some(({ severity }) => severity === "error")) throw new Error("valid, and yet it is not")
  return findings.map(({ severity, line, object, field = "", text }) =>
    `${severity === "error" ? "" : "warning "}${line} ${object ?? ""} ${field}: ${text}`.replace(/ +:/, ":"),
  )
}

const resource = (kind: string, name: string, spec: string, version = "v1beta1") => `
apiVersion: metallb.io/${version}
kind: ${kind}
metadata:
  name: ${name}
spec:
${spec.replace(/^/gm, "  ")}
---`
const l2 = resource("L2Advertisement", "all", "{}")
const pool = (name: string, addresses: string) => resource("IPAddressPool", name, `addresses: [${addresses}]`)

test("a valid file passes", (t) => t.deepEqual(check(pool("a", "10.0.0.0/24") + l2), []))

test("each error has file, line, object, field and rule", (t) => {
  t.deepEqual(
    check(`# pools
apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata:
  name: a
spec:
  adresses: [10.0.0.0/24]
  addresses:
    - 10.0.0.0/24
    - 7
  autoAssign: yes
---
apiVersion: v1
kind: List
items:
- apiVersion: metallb.io/v1beta2
  kind: BGPPeer
  metadata: {name: tor, namespace: metallb-system}
  spec:
    myASN: 64512
    peerASN: 64513
    peerAddress: 10.0.0.1
    connectTime: 500ms
- apiVersion: metallb.io/v1beta1
  kind: IPAddressPool
  metadata: {name: B, namespace: elsewhere}
  spec:
    addresses: [10.0.1.0/24]
`),
    [
      '7 IPAddressPool metallb-system/a spec.adresses: unknown field "spec.adresses"',
      '10 IPAddressPool metallb-system/a spec.addresses[1]: Invalid value: "integer": spec.addresses[1] in body must be of type string: "integer"',
      '23 BGPPeer metallb-system/tor spec.connectTime: Invalid value: "string": connect time should be between 1 seconds to 65535',
      '23 BGPPeer metallb-system/tor spec.connectTime: Invalid value: "string": connect time should contain a whole number of seconds',
      `26 IPAddressPool elsewhere/B metadata.name: Invalid value: "B": a lowercase RFC 1123 subdomain must consist of lower case alphanumeric characters, '-' or '.', and must start and end with an alphanumeric character`,
      "26 IPAddressPool elsewhere/B metadata.namespace: resource must be created in metallb-system namespace\nUse --troupe-namespace if Troupe runs in another one.",
    ],
  )
})

test("cross-object errors have MetalLB's messages and the line of the field", (t) => {
  t.deepEqual(check(pool("a", "10.0.0.0/24") + pool("b", "10.0.0.128-10.0.0.129") + l2), [
    '14 IPAddressPool metallb-system/b spec.addresses: CIDR "10.0.0.128/31" in pool "b" overlaps with already defined CIDR "10.0.0.0/24"\nit conflicts with IPAddressPool metallb-system/a, f:7',
  ])
})

test("an overlap with a pool in the cluster is reported on the pool in the file", (t) => {
  const parsed = parseManifests([{ name: "f", text: pool("a", "10.0.0.128/25") }]).manifests
  const [present] = parseManifests([{ name: "x", text: pool("b", "10.0.0.0/24") }]).manifests
  const { file: _, ...cluster } = present ?? parsed[0] ?? t.fail()
  const { findings } = checkManifests([cluster, ...parsed], [], { ...options, isComplete: true })
  const found = findings.find(({ text }) => text.includes("overlaps"))
  t.like(found, { file: "f", line: 7, object: "IPAddressPool metallb-system/a" })
  t.regex(found?.text ?? "", /\nit conflicts with IPAddressPool metallb-system\/b, in the cluster$/)
})

test("a status in a manifest is dropped, as an API server drops it", (t) => {
  const text = `${pool("a", "10.0.0.0/24").replace(/---$/, "")}status: {}\n---${l2}`
  t.deepEqual(check(text), [])
})

test("conflicting local preferences are found without a Node among the files", (t) => {
  const advertisement = (name: string, more: string) =>
    resource("BGPAdvertisement", name, `ipAddressPools: [a]\n${more}`)
  const peer = resource("BGPPeer", "p", "{myASN: 1, peerASN: 2, peerAddress: 10.9.9.9}", "v1beta2")
  const found = check(
    pool("a", "10.0.0.0/24") + advertisement("x", "localPref: 1") + advertisement("z", "localPref: 2") + peer,
  )
  t.deepEqual(found, [
    "23 BGPAdvertisement metallb-system/z spec.localPref: invalid local preference 2: local preferernce 1 was already set for the same type of BGP update. Check existing BGP advertisements with common pools and aggregation lengths",
  ])
})

test("each mode rejects unsupported settings", (t) => {
  const peers =
    resource("BGPPeer", "p", "{myASN: 1, peerASN: 2, peerAddress: 10.9.9.9}", "v1beta2") +
    resource("BGPPeer", "q", "{myASN: 1, peerASN: 2, peerAddress: 10.9.9.9, vrf: red, routerID: 1.1.1.1}", "v1beta2")
  t.deepEqual(check(peers, { mode: "frr" }), [
    "14 BGPPeer metallb-system/q spec.routerID: peer 1.1.1.1 has RouterID different from , in FRR mode peers selecting the same node must all have the same RouterID",
  ])
  t.deepEqual(check(peers, { mode: "metallb-native" }), [
    "14 BGPPeer metallb-system/q spec.vrf: peer 10.9.9.9 has vrf set on native bgp mode",
  ])
})

test("an alias that no file defines may be in the cluster", (t) => {
  const advertisement = resource("BGPAdvertisement", "b", "{communities: [vpn]}")
  const error = 'invalid community format: vpn\ninvalid community "vpn" in BGP advertisement'
  const hint = "\nThe referenced object is not in the checked files. Add --kubeconfig to include the cluster's objects."
  const at = "7 BGPAdvertisement metallb-system/b spec.communities"
  const errors = (found: readonly string[]) => found.filter((line) => !line.startsWith("warning"))
  t.deepEqual(errors(check(advertisement)), [`${at}: ${error}${hint}`])
  t.deepEqual(errors(check(advertisement, { isComplete: true })), [`${at}: ${error}`])
})

test("a missing Secret is a warning, and a missing BFD profile is an error", (t) => {
  const peer = resource(
    "BGPPeer",
    "p",
    "{myASN: 1, peerASN: 2, peerAddress: 10.9.9.9, passwordSecret: {name: s}, bfdProfile: b}",
    "v1beta2",
  )
  const hint = "\nThe referenced object is not in the checked files. Add --kubeconfig to include the cluster's objects."
  const missing =
    'parsing peer p secret ref not found for peer config "metallb-system"/"p"\nfailed to parse peer p password secret'
  const profile = "peer p referencing non existing bfd profile b"
  t.deepEqual(check(peer, { mode: "frr" }), [
    `warning 7 BGPPeer metallb-system/p spec.passwordSecret: ${missing}${hint}`,
    `7 BGPPeer metallb-system/p spec.bfdProfile: ${profile}${hint}`,
  ])
  t.deepEqual(check(peer, { mode: "frr", isComplete: true }).slice(0, 1), [
    `7 BGPPeer metallb-system/p spec.passwordSecret: ${missing}`,
  ])
  const secret = `
apiVersion: v1
kind: Secret
type: kubernetes.io/basic-auth
metadata: {name: s, namespace: metallb-system}
stringData: {password: very-secret}
---`
  const all = check(peer + secret + resource("BFDProfile", "b", "{detectMultiplier: 3}"), { mode: "frr" })
  t.deepEqual(all, [])
})

test("FRR configuration text has no effect without FRR", (t) => {
  const extras = (namespace: string, text: string) => `
apiVersion: v1
kind: ConfigMap
metadata: {name: bgpextras, namespace: ${namespace}}
data: {extras: ${text}}
---`
  const warning =
    "warning 5 ConfigMap metallb-system/bgpextras data.extras: this FRR configuration is ignored unless the BGP mode is frr"
  t.deepEqual(check(extras("metallb-system", "route-map x")), [warning])
  t.deepEqual(check(extras("metallb-system", "route-map x"), { mode: "frr" }), [])
  t.deepEqual(check(extras("metallb-system", '""') + extras("elsewhere", "route-map x")), [])
})

test("no output contains a secret", (t) => {
  const text = `
apiVersion: metallb.io/v1beta2
kind: BGPPeer
metadata: {name: p}
spec: {myASN: 0, password: very-secret, passwordSecret: {name: s}, peerPort: very-secret-too}
---
apiVersion: v1
kind: Secret
metadata: {name: s, namespace: metallb-system}
stringData: {password: very-secret
---
password: [very-secret`
  const found = check(text).join("\n")
  t.true(found.length > 0)
  t.notRegex(found, /very-secret(?!-too)/)
})

test("no finding quotes a password that YAML does not read as a text", (t) => {
  const passwords = String.raw`|Hunter >Hunter "\UHunter00" "a"Hunter ]Hunter !a!Hunter !Hunter! *Hunter {Hunter} [$Hunter]`
  const specs = [...passwords.split(" ").map((one) => `password: ${one}`), "{password:Hunter}", "{password: a,Hunter}"]
  for (const spec of specs) {
    const { manifests, errors, ...rest } = readInput([{ name: "f", text: resource("BGPPeer", "p", spec, "v1beta2") }])
    const report = checkManifests(manifests, errors, { ...options, ...rest })
    t.false(report.valid, spec)
    t.notRegex(JSON.stringify(report), /Hunter/, spec)
  }
})

test.serial("the YAML library prints no warning, which would quote a password", (t) => {
  const { mock: warnings } = mock.method(process, "emitWarning", () => {})
  t.teardown(() => warnings.restore())
  const text = "password: {[Hunter]}"
  const file = path.join(temporaryDirectory(), "kubeconfig")
  writeFileSync(file, text)

  parseManifests([{ name: "f", text }])
  readKubeconfig([file])
  parseYamlObject("password: !Hunter")
  t.is(warnings.callCount(), 0)
})

test("valid but suspicious settings give warnings", (t) => {
  t.deepEqual(
    check(
      pool("a", "10.0.0.0/24") +
        resource("L2Advertisement", "x", "ipAddressPools:\n- b") +
        resource("BGPAdvertisement", "z", "ipAddressPools: [c]\npeers: [absent]"),
    ),
    [
      "warning 2 IPAddressPool metallb-system/a: no advertisement selects this pool, so its addresses are assigned but not reachable",
      "warning 15 L2Advertisement metallb-system/x spec.ipAddressPools[0]: there is no IPAddressPool b",
      "warning 17 BGPAdvertisement metallb-system/z: this advertisement has no effect because there is no BGPPeer",
      "warning 22 BGPAdvertisement metallb-system/z spec.ipAddressPools[0]: there is no IPAddressPool c",
      "warning 23 BGPAdvertisement metallb-system/z spec.peers[0]: there is no BGPPeer absent",
    ],
  )
})

test("old versions, removed kinds and the legacy ConfigMap are reported", (t) => {
  t.deepEqual(
    check(
      resource("BGPPeer", "p", "{myASN: 1, peerASN: 2, peerAddress: 10.9.9.9}") +
        resource("AddressPool", "old", "{}") +
        `
apiVersion: v1
kind: ConfigMap
metadata: {name: config, namespace: metallb-system}
data:
  config: |
    address-pools:
    - name: x
---`,
    ),
    [
      "warning 2 BGPPeer metallb-system/p apiVersion: v1beta1 is deprecated, please use v1beta2",
      "10 AddressPool metallb-system/old kind: the API group metallb.io has no kind AddressPool. Use an IPAddressPool and an advertisement instead",
      "warning 16 ConfigMap metallb-system/config: Troupe does not read the ConfigMap format of MetalLB before 0.13. Convert it with MetalLB's tool configmaptocrs",
    ],
  )
})

test("files that are not manifests are reported", (t) => {
  for (const [text, expected] of [
    ["a: [\n", "2: not YAML: unexpected end of the stream within a flow collection"],
    ["\n--- a: 1\n", "2: not YAML: only a comment may follow ---"],
    ["- 1\n", "1: the document is not a Kubernetes object"],
    ["\nkind: Service\n", "2: the Service has no apiVersion"],
    ["spec: {}\n", "1: the object has no kind"],
  ] as const)
    t.deepEqual(check(text), [expected])
  t.deepEqual(check("---\n# nothing\n---\n"), [])
})

test("a duplicate name is reported, also inside a JSON List", (t) => {
  const one = { apiVersion: "metallb.io/v1beta1", kind: "L2Advertisement", metadata: { name: "a" } }
  const text = JSON.stringify(
    { apiVersion: "metallb.io/v1beta1", kind: "L2AdvertisementList", items: [one, one] },
    null,
    1,
  )
  t.deepEqual(check(text), ["12 L2Advertisement metallb-system/a: defined twice, first at f:5"])
})

test("invalid annotations are errors, and unknown ones are warnings", (t) => {
  const annotated = (annotations: string) =>
    resource("BGPAdvertisement", "a", "{}").replace("  name: a", `  name: a\n  annotations: {${annotations}}`)
  const around = pool("p", "10.1.0.0/24") + resource("BGPPeer", "tor", tor, "v1beta2")
  t.deepEqual(check(around + annotated('troupe.dev/med: "10", example.com/med: "x"')), [])
  t.deepEqual(check(around + annotated('troupe.dev/med: "ten", troupe.dev/MED: "10"')), [
    '22 BGPAdvertisement metallb-system/a metadata.annotations: invalid troupe.dev/med "ten": must be 0 to 4294967295',
    "warning 22 BGPAdvertisement metallb-system/a metadata.annotations: BGPAdvertisement does not support the annotation troupe.dev/MED. Available: troupe.dev/med",
  ])
})

const tor = "myASN: 64512\npeerASN: 64513\npeerAddress: 10.0.0.1"

test("without Nodes, two peers for one router conflict only if their selectors meet", (t) => {
  const peer = (selector: string, i: number) =>
    resource(
      "BGPPeer",
      `p${i}`,
      `{myASN: 1, peerASN: 2, peerAddress: 192.0.2.1, routerID: 10.0.0.${i + 1}, nodeSelectors: [${selector}]}`,
      "v1beta2",
    )
  const rack = (operator: string, values = "") =>
    `{matchExpressions: [{key: rack, operator: ${operator}, values: [${values}]}]}`
  const host = (name: string) => `{matchLabels: {kubernetes.io/hostname: ${name}}}`

  for (const mode of ["frr", "frr-k8s"] as const)
    t.deepEqual(check([host("a"), host("b")].map(peer).join(""), { mode }), [])
  for (const mode of ["native", "frr"] as const) {
    const conflicts = (...selectors: string[]) => /same node/.test(check(selectors.map(peer).join(""), { mode }).join())
    t.false(conflicts(host("a"), host("b")))
    t.false(conflicts(rack("In", "a, b"), rack("NotIn", "a, b")))
    t.false(conflicts(rack("Exists"), rack("DoesNotExist")))
    t.false(conflicts(host("a"), rack("In", "b")))
    t.true(conflicts(host("a"), host("a")))
    t.true(conflicts(host("a"), ""))
    t.true(conflicts(rack("In", "a, b"), rack("In", "c, b")))
    t.true(conflicts(rack("Exists"), rack("Exists")))
  }
})
