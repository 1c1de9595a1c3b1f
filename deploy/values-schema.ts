import { isMap, isScalar, isSeq, parseDocument, type YAMLMap } from "yaml"

type Schema = Readonly<Record<string, unknown>>

/**
 * The schema of the chart's values: keys, types and descriptions are those of `values.yaml`. A key that is not there is an
 * error with the key's name, for a typing mistake is the commonest mistake.
 */
export function valuesSchema(valuesYaml: string): Schema {
  const root = parseDocument(valuesYaml).contents
  if (!isMap(root)) throw new Error("values.yaml holds no object")
  const { properties } = objectSchema(root, [], { global: anything })
  return {
    $schema: "http://json-schema.org/draft-07/schema#",
    title: "Values of the chart",
    type: "object",
    properties,
    // For anchors of YAML, and for whoever wraps this chart.
    patternProperties: { "^x-": anything },
    additionalProperties: false,
  }
}

// People write `tag:` with nothing behind it, and mean the default.
const nullable = (type: string): Schema => ({ type: [type, "null"] })
const anything: Schema = {}
const text = nullable("string")
const whole: Schema = { ...nullable("integer"), minimum: 0 }
const port: Schema = { ...nullable("integer"), minimum: 1, maximum: 65_535 }
const oneOf = (...values: string[]): Schema => ({ enum: [...values, null] })
const resources: Schema = { type: "object", properties: { resources: anything }, additionalProperties: false }

/** What a default does not say: values of a choice, limits, forms. By the end of the key's path. */
const narrower: Readonly<Record<string, Schema>> = {
  logLevel: oneOf("all", "debug", "info", "warn", "error", "none", ""),
  pullPolicy: oneOf("Always", "IfNotPresent", "Never", ""),
  "tls.minVersion": oneOf("VersionTLS12", "VersionTLS13", ""),
  "crds.validationFailurePolicy": oneOf("Fail", "Ignore"),
  "controller.webhookMode": oneOf("enabled", "disabled", "onlywebhook", ""),
  "controller.deadNodes": oneOf("report", "fence", ""),
  "controller.addressRetention": {
    type: ["string", "integer", "null"],
    pattern: "^0$|^([0-9]+d)?([0-9]+[hms])*$",
    minimum: 0,
    maximum: 0,
  },
  "layer2.conflicts": oneOf("defend", "cease"),
  "witness.split": oneOf("report", "settle", "fence"),
  interval: { type: ["string", "integer", "null"], pattern: "^$|^([0-9]+(ms|[smhdwy]))+$|^[0-9]+$" },
  port,
  metricsPort: port,
  "frr.metricsPort": { ...port, minimum: 0 },
  bgpDebounceTimeout: { type: ["integer", "string", "null"], pattern: "^[0-9]*$" },
  mlBindPort: port,
  "networkpolicies.apiPort": port,
  "addressPoolUsage.thresholds": {
    type: "array",
    items: {
      type: "object",
      properties: { percent: { type: "integer", minimum: 1, maximum: 100 }, labels: { type: "object" } },
      required: ["percent"],
      additionalProperties: false,
    },
  },
}

/** Objects of Kubernetes or Prometheus whose default is not empty. They are handed on as they are. */
const handedOn = new Set(["securityContext", "strategy", "updateStrategy", "tlsConfig", "labels"])

/** Keys of MetalLB's chart that have nothing to do here, or are refused with a sentence: `templates/refusals/`, `NOTES.txt`. */
const ofMetalLB: Readonly<Record<string, Readonly<Record<string, Schema>>>> = {
  "": {
    configInline: anything,
    "frr-k8s": anything,
  },
  frrk8s: { enabled: { type: "boolean" } },
  // A chart of its own there, which Helm adds this key to.
  crds: { global: anything },
  // There these two copy programs from MetalLB's image into FRR's.
  "speaker.initContainers": { cpReloader: resources, cpMetrics: resources },
  "controller.readinessProbe": { port },
  "speaker.readinessProbe": { port },
}

function objectSchema(map: YAMLMap, path: readonly string[], besides: Readonly<Record<string, Schema>> = {}) {
  const properties: Record<string, Schema> = {}
  for (const [at, pair] of map.items.entries()) {
    const name = String(pair.key)
    const description = commentOn(map, at)
    properties[name] = { ...(description === "" ? {} : { description }), ...schemaOf(pair.value, [...path, name]) }
  }
  return {
    type: "object",
    properties: { ...properties, ...ofMetalLB[path.join(".")], ...besides },
    additionalProperties: false,
  }
}

function schemaOf(value: unknown, path: readonly string[]): Schema {
  const name = path.at(-1) ?? ""
  const narrow = narrower[path.slice(-2).join(".")] ?? narrower[name]
  if (narrow) return narrow
  if (isMap(value))
    return value.items.length === 0 || handedOn.has(name) ? { type: "object" } : objectSchema(value, path)
  if (isSeq(value)) return { type: "array" }
  if (!isScalar(value)) throw new Error(`values.yaml: ${path.join(".")} has no default`)
  if (typeof value.value === "boolean") return { type: "boolean" }
  return typeof value.value === "number" ? whole : text
}

/** What `values.yaml` says about the key at this place, as one line. */
function commentOn(map: YAMLMap, at: number): string {
  const key = map.items[at]?.key
  // The first comment of an object belongs to the object, for the parser.
  const lines = (at === 0 ? map.commentBefore : undefined) ?? (isScalar(key) ? key.commentBefore : undefined) ?? ""
  // A paragraph that an empty line parts from the key is about the file, not about the key.
  const own = lines.split("\n\n").at(-1) ?? ""
  return own
    .split("\n")
    .map((line) => line.trim())
    .join(" ")
}
