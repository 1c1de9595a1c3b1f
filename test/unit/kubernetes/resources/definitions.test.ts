import test from "ava"
import { readdirSync, readFileSync } from "node:fs"
import { parse } from "yaml"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { formatCrdYaml } from "../../../../kubernetes/resources/yaml.ts"

const directory = new URL("../../../../deploy/crds/", import.meta.url)

test("deploy/crds matches the schemas (`npm run generate`)", (t) => {
  t.deepEqual(
    readdirSync(directory).sort(),
    crds.map((definition) => `${definition.spec.names.plural}.yaml`),
  )
  for (const definition of crds) {
    const text = readFileSync(new URL(`${definition.spec.names.plural}.yaml`, directory), "utf8")
    t.is(text, formatCrdYaml(definition), definition.metadata.name)
    t.deepEqual(parse(text), definition, definition.metadata.name)
  }
})

test("every schema is structural: a type at each level, no unions, and one stored version", (t) => {
  const walk = (schema: unknown, path: string) => {
    const node = (schema ?? {}) as Record<string, unknown>
    t.is(typeof node["type"], "string", `${path} has a type`)
    for (const keyword of ["anyOf", "oneOf", "allOf", "not", "const", "patternProperties", "~kind"])
      t.false(keyword in node, `${path} has ${keyword}`)
    for (const [name, child] of Object.entries(node["properties"] ?? {})) walk(child, `${path}.${name}`)
    if (node["type"] === "array") walk(node["items"], `${path}[]`)
    if (node["additionalProperties"] !== undefined) walk(node["additionalProperties"], `${path}{}`)
  }
  for (const { metadata, spec } of crds) {
    for (const version of spec.versions) walk(version.schema.openAPIV3Schema, `${metadata.name} ${version.name} `)
    t.is(spec.versions.filter((version) => version.storage).length, 1, metadata.name)
  }
})

test("names, versions and columns are MetalLB's", (t) => {
  const summary = crds.map(({ spec }) => [
    spec.names.kind,
    spec.names.plural,
    spec.versions.map(({ name, storage }) => (storage ? `${name}*` : name)).join(" "),
    (spec.versions.at(-1)?.additionalPrinterColumns ?? []).map(({ name }) => name).join(", "),
  ])

  t.deepEqual(summary, [
    ["AddressSource", "addresssources", "v1beta1*", "Ready, Reason, Renewed, Prefix, Node"],
    ["BFDProfile", "bfdprofiles", "v1beta1*", "Passive Mode, Transmit Interval, Receive Interval, Multiplier"],
    [
      "BGPAdvertisement",
      "bgpadvertisements",
      "v1beta1*",
      "IPAddressPools, IPAddressPool Selectors, Peers, Node Selectors",
    ],
    ["BGPPeer", "bgppeers", "v1beta1 v1beta2*", "Address, ASN, BFD Profile, Multi Hops"],
    ["BGPSessionState", "bgpsessionstates", "v1beta1*", "Node, Peer, VRF, BGP, BFD, Since, Last Error"],
    ["Community", "communities", "v1beta1*", ""],
    ["ConfigurationState", "configurationstates", "v1beta1*", "Result, ErrorSummary, Age"],
    ["IPAddressPool", "ipaddresspools", "v1beta1*", "Auto Assign, Avoid Buggy IPs, Addresses"],
    [
      "L2Advertisement",
      "l2advertisements",
      "v1beta1*",
      "IPAddressPools, IPAddressPool Selectors, Interfaces, Node Selectors",
    ],
    ["ServiceBGPStatus", "servicebgpstatuses", "v1beta1*", "Node, Service Name, Service Namespace"],
    ["ServiceL2Status", "servicel2statuses", "v1beta1*", "Allocated Node, Service Name, Service Namespace"],
    ["ServiceReport", "servicereports", "v1beta1*", "Renewed"],
    ["SilentNodeReport", "silentnodereports", "v1beta1*", "Renewed"],
  ])
})
