import type { ConfigMapData } from "../config-map-store.ts"
import { maxLeases } from "../resources/address-source.ts"
import { validateKnown } from "../resources/check.ts"
import { selectorListSchema } from "../resources/fields.ts"
import {
  arraySchema,
  booleanSchema,
  enumSchema,
  integerSchema,
  objectSchema,
  stringSchema,
  type TypedSchema,
  type TypeOf,
} from "../resources/schema.ts"

/**
 * The ConfigMap through which the controller asks speakers for addresses. The controller writes the key `requests`, a JSON list
 * of `SourceRequest`s. The elected speaker of a source writes its `SourceReport` to `report.NAME`.
 */
export const sourceConfigMap = "troupe-address-sources"

const text = stringSchema({ maxLength: 253 })
const texts = arraySchema(text)

const wantedLease = objectSchema({}, { mac: text, address: text, hostname: text }, ["mac"])
// The node that last heard the prefix, and its IPv4 subnets. Only the controller reads it.
const heardBy = objectSchema({}, { node: text, subnets: texts }, ["node", "subnets"])
const requestSchema = objectSchema(
  {},
  {
    name: text,
    nodeSelectors: selectorListSchema(""),
    // The nodes that have got no answer. The election ranks them last, in this order.
    failedNodes: texts,
    interface: text,
    within: texts,
    dhcp: objectSchema(
      {},
      { leases: arraySchema(wantedLease), servers: texts, taken: texts, sendFromSlotMac: booleanSchema() },
      ["leases", "servers", "taken"],
    ),
    routerPrefix: objectSchema(
      {},
      { length: integerSchema(), prefix: text, router: text, routerGone: booleanSchema(), heardBy },
      ["length"],
    ),
  },
  ["name", "nodeSelectors", "within"],
)

const problemKinds = ["silent", "nak", "unknown-server", "outside", "taken", "answered"]
const problem = objectSchema({}, { kind: enumSchema({ enum: problemKinds }), server: text, address: text }, ["kind"])
const leaseSeconds = integerSchema({ minimum: 0 })
// By the speaker's clock, so it must not be compared with another.
const expiresMs = integerSchema({ minimum: 0, maximum: Date.UTC(9999, 0) })
// A lease has an address only after this speaker has received an ACK for it.
const reportedLease = objectSchema({}, { mac: text, address: text, server: text, expiresMs, leaseSeconds, problem }, [
  "mac",
])
const refusal = enumSchema({ enum: ["withdrawn", "deprecated", "off-link", "too-short", "outside"] })
const advertised = objectSchema({}, { prefix: text, router: text, refusal }, ["prefix", "router"])
export const maxAdvertised = 4
export const maxSubnets = 32
const reportSchema = objectSchema(
  {},
  {
    node: text,
    interface: text,
    interfaceError: stringSchema({ maxLength: 1024 }),
    // The IPv4 subnets of the interface.
    subnets: arraySchema(text, { maxItems: maxSubnets }),
    leases: arraySchema(reportedLease, { maxItems: maxLeases }),
    prefix: text,
    router: text,
    prefixProblem: enumSchema({ enum: ["asking", "silent", "unusable"] }),
    // Only beside a problem.
    advertised: arraySchema(advertised, { maxItems: maxAdvertised }),
  },
  ["node", "leases"],
)

export type SourceRequest = TypeOf<typeof requestSchema>
export type SourceReport = TypeOf<typeof reportSchema>
export type ReportedProblem = TypeOf<typeof problem>
export type AdvertisedPrefix = TypeOf<typeof advertised>

export const reportKeyPrefix = "report."

/** Returns undefined for a text that is not JSON of this schema. */
export function decodeJson<Value>(schema: TypedSchema<Value>, json: string | undefined): Value | undefined {
  try {
    const result = validateKnown(schema, JSON.parse(json ?? ""), "")
    return result.ok ? result.value : undefined
  } catch {
    return undefined
  }
}

export const decodeRequests = (data: ConfigMapData): readonly SourceRequest[] =>
  decodeJson(arraySchema(requestSchema), data["requests"]) ?? []

export const decodeReport = (data: ConfigMapData, name: string): SourceReport | undefined =>
  decodeJson(reportSchema, data[reportKeyPrefix + name])
