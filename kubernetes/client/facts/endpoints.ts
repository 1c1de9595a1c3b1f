import type { Endpoint, ServiceKey } from "../../../config/facts.ts"
import { isObject, type JsonObject, listOf, objectAt, optionalFlag, optionalText, textOf, textsOf } from "../json.ts"

/** One EndpointSlice: part of a Service's endpoints. */
export interface SliceFacts {
  readonly service: ServiceKey
  readonly endpoints: readonly Endpoint[]
}

/** Converts an EndpointSlice to facts. Returns undefined if it lacks the service-name label. */
export function sliceFacts(slice: JsonObject): SliceFacts | undefined {
  const metadata = objectAt(slice, "metadata")
  const service = textOf(objectAt(metadata, "labels")["kubernetes.io/service-name"])
  if (service === "") return undefined
  const tcpPorts = tcpPortsOf(slice)
  return {
    service: `${textOf(metadata["namespace"])}/${service}`,
    endpoints: listOf(slice["endpoints"])
      .filter(isObject)
      .map((endpoint) => {
        const conditions = objectAt(endpoint, "conditions")
        return {
          addresses: textsOf(endpoint["addresses"]),
          ...optionalText("nodeName", endpoint["nodeName"]),
          ...(tcpPorts.length === 0 ? {} : { tcpPorts }),
          ...optionalFlag("ready", conditions["ready"]),
          ...optionalFlag("serving", conditions["serving"]),
        }
      }),
  }
}

/** Returns the slice's numbered TCP ports. The protocol defaults to TCP. */
const tcpPortsOf = (slice: JsonObject): readonly number[] =>
  listOf(slice["ports"])
    .filter(isObject)
    .filter(({ protocol = "TCP" }) => protocol === "TCP")
    .flatMap(({ port }) => (typeof port === "number" ? [port] : []))
