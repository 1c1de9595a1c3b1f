import { isMap, isScalar, isSeq, parseDocument, type YAMLMap } from "yaml"
import { omitUndefined } from "../common/omit-undefined.ts"

type Schema = Readonly<Record<string, unknown>>

/**
 * Builds the JSON schema of the Helm chart's values from the keys, types and comments in `values.yaml`.
 * Each `pattern` has an `expected`, which completes the sentence "It must be …".
 * @throws {Error} if the file is not a YAML map, or a key has no value.
 */
export function buildValuesSchema(valuesYaml: string): Schema {
  const root = parseDocument(valuesYaml).contents
  if (!isMap(root)) throw new Error("values.yaml is not a map")
  const { properties } = buildObjectSchema(root, [], { global: anything })
  return {
    // As in MetalLB's chart, the schema allows unknown keys. The templates refuse misspelled ones, and name the others.
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "Configuration values of Troupe's Helm chart",
    type: "object",
    properties,
  }
}

/**
 * Lists the valid Helm value keys, as in `{ image: { tag: true } }`.
 * The chart needs this list because templates cannot read the schema.
 */
export function buildValueKeyTree({ properties }: Schema): unknown {
  if (properties === undefined) return true
  return Object.fromEntries(mapProperties(properties, buildValueKeyTree))
}

/** Returns the schema that Helm gets. Helm would print a pattern as its error message, so the templates check those. */
export function omitPatterns({ items, properties, ...rest }: Schema): Schema {
  return omitUndefined({
    ...rest,
    pattern: undefined,
    expected: undefined,
    items: items && omitPatterns(items as Schema),
    properties: properties && Object.fromEntries(mapProperties(properties, omitPatterns)),
  })
}

/**
 * Returns a schema that has only the patterns, or undefined if there are none.
 * @throws {Error} if a pattern has no `expected`.
 */
export function selectPatterns({ pattern, expected, items, properties = {} }: Schema): Schema | undefined {
  if (pattern && !expected) throw new Error(`the pattern ${JSON.stringify(pattern)} has no "expected"`)
  const inner = mapProperties(properties, selectPatterns).filter(([, schema]) => schema !== undefined)
  const selected = omitUndefined<Schema>({
    pattern,
    expected,
    items: items && selectPatterns(items as Schema),
    properties: inner.length > 0 ? Object.fromEntries(inner) : undefined,
  })
  return Object.keys(selected).length > 0 ? selected : undefined
}

const mapProperties = <T>(properties: unknown, map: (schema: Schema) => T) =>
  Object.entries(properties as Record<string, Schema>).map(([key, inner]) => [key, map(inner)] as const)

/** Returns a schema that also allows null, which is how YAML reads an empty value such as `tag:`. */
const nullable = (type: string): Schema => ({ type: [type, "null"] })
/** Returns the schema of a list or map. It also accepts `{}` as a list and `[]` as a map, a common mix-up in values files. */
const collection = (type: "array" | "object"): Schema => ({
  type: ["array", "object", "null"],
  [type === "array" ? "maxProperties" : "maxItems"]: 0,
})
const anything: Schema = {}
const text = nullable("string")
const wholeNumber: Schema = { ...nullable("integer"), minimum: 0 }
const port: Schema = { ...nullable("integer"), minimum: 1, maximum: 65_535 }
const oneOf = (...values: string[]): Schema => ({ enum: [...values, null] })

const octet = "(25[0-5]|2[0-4][0-9]|1[0-9]{2}|[1-9]?[0-9])"
const ipv4 = `(::[fF]{4}:)?(${octet}[.]){3}${octet}`
const ipv6 = "([0-9a-fA-F]{0,4}:){2,8}([0-9a-fA-F]{0,4}|([0-9]{1,3}[.]){3}[0-9]{1,3})"
/** A CIDR or a range of one family. The controller checks the rest, such as the order of a range's ends, and overlaps. */
const addressRange: Schema = {
  type: "string",
  pattern: `^(${ipv4}/0*(3[0-2]|[12]?[0-9])| *${ipv4} *- *${ipv4} *|${ipv6}/0*(12[0-8]|1[01][0-9]|[1-9]?[0-9])| *${ipv6} *- *${ipv6} *)$`,
  expected: "a range such as 192.0.2.240-192.0.2.250, or a CIDR such as 192.0.2.240/32 for one address",
}

const subjects: Schema = {
  ...collection("array"),
  items: {
    type: "object",
    properties: { kind: { enum: ["User", "Group", "ServiceAccount"] } },
    required: ["kind", "name"],
  },
}

/** Extra JSON Schema constraints for chart values, keyed by the last one or two segments of the value's path. */
const constraints: Readonly<Record<string, Schema>> = {
  initialAddresses: {
    type: ["array", "string", "object", "null"],
    maxProperties: 0,
    items: addressRange,
    pattern: "^dhcp$",
    expected: "dhcp or a list, as in --set 'initialAddresses={192.0.2.240-192.0.2.250}'",
  },
  "apiServer.address": { ...text, pattern: `^(${ipv4}|${ipv6})?$`, expected: "an IP address such as 192.0.2.100" },
  "apiServer.ports": { ...collection("array"), items: { ...port, type: "integer" } },
  "rbac.viewers": subjects,
  "rbac.debuggers": subjects,
  "image.digest": {
    ...text,
    pattern: "^(sha256:[0-9a-f]{64}|sha512:[0-9a-f]{128})?$",
    expected: "sha256: and 64 hexadecimal digits, or sha512: and 128",
  },
  gratuitousARPInterval: {
    type: ["integer", "string", "null"],
    minimum: 0,
    pattern: "^[0-9]*$",
    expected: "a number of seconds such as 30",
  },
  // Bitnami's chart has an empty list here.
  command: { type: ["string", "array", "null"], maxItems: 0 },
  topologySpreadConstraints: {
    type: ["array", "object", "null"],
    items: { type: "object", required: ["maxSkew", "topologyKey", "whenUnsatisfiable"] },
    properties: { enabled: nullable("boolean") },
  },
  logLevel: oneOf("all", "debug", "info", "warn", "error", "none", ""),
  pullPolicy: oneOf("Always", "IfNotPresent", "Never", ""),
  "tls.minVersion": oneOf("VersionTLS10", "VersionTLS11", "VersionTLS12", "VersionTLS13", ""),
  "crds.validationFailurePolicy": oneOf("Fail", "Ignore"),
  "controller.webhookMode": oneOf("enabled", "disabled", "onlywebhook", ""),
  "controller.deadNodes": oneOf("report", "fence", ""),
  "controller.addressRetention": {
    type: ["string", "integer", "null"],
    pattern: "^0$|^([0-9]+d)?([0-9]+[hms])*$",
    expected: "a duration such as 7d or 1h30m, or 0",
    minimum: 0,
    maximum: 0,
  },
  "layer2.conflicts": oneOf("defend", "cease"),
  interval: {
    type: ["string", "integer", "null"],
    pattern: "^$|^([0-9]+(ms|[smhdwy]))+$|^[0-9]+$",
    expected: "a duration such as 30s or 1m30s",
  },
  port,
  metricsPort: port,
  "frr.metricsPort": { ...port, minimum: 0 },
  bgpDebounceTimeout: {
    type: ["integer", "string", "null"],
    pattern: "^[0-9]*$",
    expected: "a number of milliseconds such as 100",
  },
  mlBindPort: port,
  "connectionDraining.enabled": nullable("boolean"),
  "networkpolicies.apiPort": port,
  "addressPoolUsage.thresholds": {
    type: "array",
    items: {
      type: "object",
      properties: { percent: { type: "integer", minimum: 1, maximum: 100 }, labels: { type: "object" } },
      required: ["percent"],
    },
  },
}

/** Chart values that are passed unchanged to Kubernetes or Prometheus. The schema allows any fields in them. */
const passthroughKeys = new Set(["securityContext", "strategy", "updateStrategy", "tlsConfig", "labels"])

/** Schemas for Helm values that exist only for compatibility with MetalLB's chart. Troupe's `values.yaml` does not list them. */
const metallbOnlyKeys: Readonly<Record<string, Readonly<Record<string, Schema>>>> = {
  "": {
    configInline: anything,
    // Allow the key `enabled`, which a parent chart sets to turn this subchart on or off.
    enabled: anything,
  },
  frrk8s: { enabled: { type: "boolean" } },
  // In MetalLB's chart, `crds` is a subchart, and Helm adds the key `global` to the values of every subchart.
  crds: { global: anything },
  prometheus: { controllerMetricsTLSSecret: text, speakerMetricsTLSSecret: text },
  "controller.readinessProbe": { port },
  "speaker.readinessProbe": { port },
}

function buildObjectSchema(
  map: YAMLMap,
  path: readonly string[],
  extraProperties: Readonly<Record<string, Schema>> = {},
) {
  const properties: Record<string, Schema> = {}
  for (const [at, pair] of map.items.entries()) {
    const name = String(pair.key)
    const description = getKeyComment(map, at)
    properties[name] = omitUndefined({
      description: description || undefined,
      ...inferSchema(pair.value, [...path, name]),
    })
  }
  const all = { ...properties, ...metallbOnlyKeys[path.join(".")], ...extraProperties }
  return { ...collection("object"), properties: all }
}

function inferSchema(value: unknown, path: readonly string[]): Schema {
  const name = path.at(-1) ?? ""
  const narrow = constraints[path.slice(-2).join(".")] ?? constraints[name]
  if (narrow) return narrow
  if (isMap(value))
    return value.items.length === 0 || passthroughKeys.has(name) ? collection("object") : buildObjectSchema(value, path)
  if (isSeq(value)) return collection("array")
  if (!isScalar(value)) throw new Error(`values.yaml: ${path.join(".")} has no default`)
  if (typeof value.value === "boolean") return nullable("boolean")
  return typeof value.value === "number" ? wholeNumber : text
}

/** Returns the YAML comment above the key `map.items[at]`, joined into one line. */
function getKeyComment(map: YAMLMap, at: number): string {
  const key = map.items[at]?.key
  // The YAML parser stores the comment above the first key on the map node, and not on the key.
  const lines = (at === 0 ? map.commentBefore : undefined) ?? (isScalar(key) ? key.commentBefore : undefined) ?? ""
  // Of the YAML comment above a key, only the last paragraph describes the key.
  const paragraph = lines.split("\n\n").at(-1) ?? ""
  return paragraph
    .split("\n")
    .map((line) => line.trim())
    .join(" ")
}
