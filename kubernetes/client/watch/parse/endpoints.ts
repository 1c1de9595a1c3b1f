import { isDeepStrictEqual } from "node:util"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { type EndpointSliceEntry, maxSlicePorts, type ServiceKey } from "../../../../config/objects.ts"
import { asArray, asString, asStringArray, asObjectArray, getObjectAt } from "../../../../common/json.ts"
import type { EndpointSlice } from "../../../objects.ts"

/** The fields that Troupe uses from an EndpointSlice. */
export interface ParsedEndpointSlice {
  readonly service: ServiceKey
  readonly endpoints: readonly EndpointSliceEntry[]
}

/** Extracts the fields that Troupe uses from an EndpointSlice. Returns undefined if it lacks the service-name label. */
export function parseEndpointSlice(
  slice: EndpointSlice,
  previous?: ParsedEndpointSlice,
): ParsedEndpointSlice | undefined {
  const metadata = slice.metadata ?? {}
  const service = asString(metadata.labels?.["kubernetes.io/service-name"])
  if (service === "") return undefined
  // kube-proxy ignores a slice of names, and the API server does not check them. Without ports, no speaker connects to them.
  const read = slice.addressType === "FQDN" ? [] : readPorts(slice).slice(0, maxSlicePorts)
  // With the same list, a comparison of two versions need not walk it again for each endpoint.
  const known = previous?.endpoints[0]?.ports
  const ports = known !== undefined && isDeepStrictEqual(known, read) ? known : read
  return {
    service: `${asString(metadata.namespace)}/${service}`,
    endpoints: asObjectArray(slice.endpoints).map((endpoint) => {
      const { ready, serving } = endpoint.conditions ?? {}
      const { forZones, forNodes } = getObjectAt(endpoint.hints)
      const zones = asObjectArray(forZones).map(({ name }) => asString(name))
      return omitUndefined<EndpointSliceEntry>({
        addresses: asStringArray(endpoint.addresses),
        nodeName: asString(endpoint.nodeName) || undefined,
        ports: ports.length > 0 ? ports : undefined,
        hintedZones: zones.length + asArray(forNodes).length > 0 ? zones : undefined,
        ready: typeof ready === "boolean" ? ready : undefined,
        serving: typeof serving === "boolean" ? serving : undefined,
      })
    }),
  }
}

/** Returns the slice's numbered ports. The protocol defaults to TCP. */
const readPorts = (slice: EndpointSlice): NonNullable<EndpointSliceEntry["ports"]> =>
  asObjectArray(slice.ports).flatMap(({ name, protocol, port }) =>
    typeof port === "number" ? { name: asString(name), protocol: asString(protocol) || "TCP", port } : [],
  )
