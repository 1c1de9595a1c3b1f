import test from "ava"
import { checkManifests } from "../../../admin/manifests/check.ts"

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
  t.regex(check({ "troupe.dev/probe-before-assign": "yes" }), /^error: .*must be true or false$/)
})
