import type { Endpoint, ServiceKey } from "../../../config/facts.ts"
import {
  isObject,
  type JsonObject,
  asArray,
  getObjectAt,
  pickOptionalBoolean,
  pickOptionalString,
  asString,
  asStringArray,
} from "../json.ts"

/** One EndpointSlice: part of a Service's endpoints. */
export interface EndpointSliceFacts {
  readonly service: ServiceKey
  readonly endpoints: readonly Endpoint[]
}

/** Converts an EndpointSlice to facts. Returns undefined if it lacks the service-name label. */
export function toEndpointSliceFacts(slice: JsonObject): EndpointSliceFacts | undefined {
  const metadata = getObjectAt(slice, "metadata")
  const service = asString(getObjectAt(metadata, "labels")["kubernetes.io/service-name"])
  if (service === "") return undefined
  const tcpPorts = tcpPortsOf(slice)
  return {
    service: `${asString(metadata["namespace"])}/${service}`,
    endpoints: asArray(slice["endpoints"])
      .filter(isObject)
      .map((endpoint) => {
        const conditions = getObjectAt(endpoint, "conditions")
        return {
          addresses: asStringArray(endpoint["addresses"]),
          ...pickOptionalString("nodeName", endpoint["nodeName"]),
          ...(tcpPorts.length === 0 ? {} : { tcpPorts }),
          ...pickOptionalBoolean("ready", conditions["ready"]),
          ...pickOptionalBoolean("serving", conditions["serving"]),
        }
      }),
  }
}

/** Returns the slice's numbered TCP ports. The protocol defaults to TCP. */
const tcpPortsOf = (slice: JsonObject): readonly number[] =>
  asArray(slice["ports"])
    .filter(isObject)
    .filter(({ protocol = "TCP" }) => protocol === "TCP")
    .flatMap(({ port }) => (typeof port === "number" ? [port] : []))
