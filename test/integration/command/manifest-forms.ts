import fs from "node:fs"
import * as fc from "fast-check"
import { stringify, parse } from "yaml"

// Manifests as people save and mistype them.

export type Forms = Readonly<Record<string, string | Buffer>>

const head = "apiVersion: metallb.io/v1beta1\nkind: IPAddressPool\nmetadata:\n  name: a\n  namespace: metallb-system\n"
const spec = "spec:\n  addresses: [192.0.2.0/28]\n"
const pool = head + spec
const second = pool.replace("name: a", "name: b").replace("2.0/28", "2.16/28")
const json = (text: string, indent = 0) => JSON.stringify(parse(text), null, indent)
const utf16 = (text: string) => Buffer.from(`\ufeff${text}`, "utf16le")
const layer2 = head.replace("IPAddressPool", "L2Advertisement")
const service = (fields: string) => `apiVersion: v1\nkind: Service\nmetadata: {name: a}\nspec: {${fields}}\n`
const balancer = (fields: string) => service(`type: LoadBalancer, ports: [{port: 80}], ${fields}`)

export const savedForms: Forms = {
  plain: pool,
  CRLF: `${pool}---\n${second}`.replaceAll("\n", "\r\n"),
  "UTF-8 with a mark": `\ufeff${pool}`,
  "two files with marks, joined": `\ufeff${pool}---\n\ufeff${second}`,
  "UTF-16LE": utf16(pool),
  "UTF-16BE": utf16(pool).swap16(),
  "UTF-16 without a mark": Buffer.from(pool, "utf16le"),
  "JSON in UTF-16": utf16(json(pool, 2)),
  "Latin-1 in a comment": Buffer.from(`# café\n${pool}`, "latin1"),
  "quoted keys": stringify(parse(pool), { defaultKeyType: "QUOTE_DOUBLE" }),
  "JSON lines": `${json(pool)}\n${json(second)}\n`,
  "JSON objects as jq prints them": `${json(pool, 2)}\n${json(second, 2)}\n`,
  "JSON with tabs": JSON.stringify(parse(pool), null, "\t"),
  "JSON, and then YAML": `${json(pool)}\n---\n${second}`,
  "JSON with a trailing comma": json(pool).replace(/\}$/, ",}"),
  "a JSON array": `[${json(pool)}]`,
  "a List": `{"apiVersion": "v1", "kind": "List", "items": [${json(pool)}, ${json(second)}]}`,
  "a List of another kind": `{"apiVersion": "v1", "kind": "list", "items": [${json(pool)}]}`,
  "empty documents": `---\n---\n# nothing\n--- # a pool\n${pool}---\n`,
  "text after the separator": `--- ${json(pool)}\n`,
  "a long separator": `${pool}-----\n${second}`,
  "a directive": `%YAML 1.1\n---\n${pool}`,
  "an end marker": `${pool}...\n`,
  "no final newline": pool.trimEnd(),
  "indented with a tab": pool.replace("  addresses", "\taddresses"),
  "indented with no-break spaces": `${pool}\u00a0\u00a0autoAssign: true\n`,
  "a list that is not indented": `${head}spec:\n  addresses: [\n  "192.0.2.0/28"\n  ]\n`,
  "a text that is not indented": `${head}  annotations:\n    note: "first\n    second"\n${spec}`,
  "a repeated key": `${pool}  autoAssign: true\n  autoAssign: false\n`,
  "an anchor and a merge": `${head}  labels: &own {a: b}\n  annotations: {<<: *own, c: d}\n${spec}`,
  "an unknown tag": `${head}spec:\n  addresses: [!range 192.0.2.0/28]\n`,
  "an empty spec": `${layer2}spec:\n`,
  "an empty list": `${layer2}spec:\n  ipAddressPools:\n`,
  "an empty map in a list": `${layer2}spec:\n  nodeSelectors:\n  - matchLabels:\n`,
  "an empty item": `${layer2}spec:\n  ipAddressPools:\n  -\n`,
  "an empty field that is required": `${head}spec:\n  addresses:\n`,
  "an unknown status": `${pool}status: {free: 1}\n`,
  "a misspelled group": pool.replace("metallb.io", "metalb.io"),
  "the group of the annotations": pool.replace("metallb.io", "metallb.universe.tf"),
  "no group": pool.replace("metallb.io/", ""),
  "misspelled metadata": `${head}  anotations: {a: b}\n${spec}`,
  "a label with a space": `${head}  labels: {team: a b}\n${spec}`,
  "a number in another program's annotation":
    "apiVersion: v1\nkind: ConfigMap\nmetadata: {name: a, annotations: {b: 1}}\n",
  ...Object.fromEntries(
    ["n", "Y", "off", "TRUE", "tRUE", '"true"', "1"].map((word) => [
      `autoAssign: ${word}`,
      `${pool}  autoAssign: ${word}\n`,
    ]),
  ),
  ...Object.fromEntries(
    ["010", "08", "0x1F", "1_000", "1e3", "1.0", "1.5", "1:20"].map((word) => [
      `priority: ${word}`,
      `${pool}  serviceAllocation:\n    priority: ${word}\n`,
    ]),
  ),
  ...Object.fromEntries(
    ["2", "y", "2027-01-01", "1.2.3", "~", "="].map((word) => [
      `the annotation ${word}`,
      `${head}  annotations:\n    a: ${word}\n${spec}`,
    ]),
  ),
  ...Object.fromEntries(
    [
      balancer(""),
      balancer('clusterIP: "", loadBalancerIP: "", externalTrafficPolicy: Local'),
      balancer("externalTrafficPolicy: local"),
      balancer("loadbalancerIP: 192.0.2.1"),
      balancer("loadBalancerSourceRanges: [192.0.2.1]"),
      balancer("clusterIP: None"),
      balancer("ipFamilies: [IPv4, IPv6]"),
      balancer("ipFamilies: [IPv4, IPv6], ipFamilyPolicy: SingleStack"),
      balancer("ipFamilies: [IPv4, IPv6], ipFamilyPolicy: PreferDualStack"),
      ...["loadBalancerClass", "ipFamilyPolicy", "internalTrafficPolicy", "trafficDistribution"].map((field) =>
        balancer(`${field}: ""`),
      ),
      balancer("trafficDistribution: preferClose"),
      balancer("trafficDistribution: PreferClose"),
      balancer("externalIPs: [0.0.0.0]"),
      balancer("externalIPs: [192.0.2.1]"),
      service('ports: [{port: 80, appProtocol: "HTTP 2"}]'),
      service("ports: [{port: 80, appProtocol: kubernetes.io/h2c}]"),
      service("ports: [{port: 80, targetPort: a-b-c-d-e-f-g-h-i}]"),
      service("type: NodePort, ports: [{name: a, port: 80, nodePort: 30001}, {name: b, port: 81, nodePort: 30001}]"),
      balancer("selector: {version: 2}"),
      balancer("").replace("v1", "core/v1"),
      balancer("").replace("Service", "service"),
      service("type: LoadBalancer"),
      service("ports: [{port: 80}, {port: 81}]"),
      service('ports: [{port: "80"}]'),
      service("ports: [{port: 80, nodePort: 30080}]"),
      service("ports: [{port: 80, nodePort: 0, targetPort: http}]"),
      service("clusterIP: None"),
      service("type: ExternalName, externalName: example.com"),
    ].map((text) => [text, text]),
  ),
}

const values = ["", "n", "0", "-1", "1.5", "70000", "[]", "{}", "[a]", '""', "a b", "UPPER"]
const slips: readonly ((line: string, value: string) => string)[] = [
  () => "",
  (line) => `${line}\n${line}`,
  (line) => ` ${line}`,
  (line) => `  ${line}`,
  (line) => line.replace(/^ {1,2}/, ""),
  (line) => line.replace(/\w:/, ":"),
  (line) => line.replace(": ", ":"),
  (line) => line.replace("- ", ""),
  (line) => line.replace(/(\w+):/, '"$1":'),
  (line) => line.replace(/: (.+)/, ': "$1"'),
  (line, value) => line.replace(/: .+/, `: ${value}`),
  (line, value) => line.replace(/: .+/, `: ${value}`),
]

/** Returns our resources and Services from the examples, each with a slip in one line. */
export async function mutateExamples(seed: number, count: number): Promise<Forms> {
  const documents = fs
    .globSync("examples/*.yaml")
    .sort()
    .flatMap((file) => fs.readFileSync(file, "utf8").split(/^---\n/m))
    .filter((text) => /^apiVersion: (metallb|troupe)|^kind: Service$/m.test(text))
    .map((text) => text.split("\n").filter((line) => !/^\s*(#|$)/.test(line)))
  const mutation = fc
    .tuple(fc.constantFrom(...documents), fc.nat(), fc.constantFrom(...slips), fc.constantFrom(...values))
    .map(([lines, at, slip, value]) => lines.map((line, i) => (i === at % lines.length ? slip(line, value) : line)))
  const texts = (await fc.sample(fc.noBias(mutation), { seed, numRuns: count })).map((lines) => `${lines.join("\n")}\n`)
  return Object.fromEntries(texts.map((text) => [text, text]))
}
