import type { IpFamily } from "../ip.ts"
import type { Prefix } from "../prefix.ts"
import { ok, type Result } from "../../common/result.ts"
import { type AttributeContext, encodeAttributes, type PathAttributes } from "./attributes.ts"
import { type AttributeError, decodeAttributes } from "./decode-attributes.ts"
import { errorCode, updateSubcode } from "./iana.ts"
import { decodeNlri, encodeNlri } from "./nlri.ts"
import { type ProtocolError, toProtocolFailure } from "./notification.ts"
import { concatBytes, encodeUint16, toDataView } from "./writer.ts"

/**
 * An UPDATE message (RFC 4271 §4.3). `withdrawn` and `nlri` are IPv4 unicast. Routes of other families are in the attributes
 * `mpReach` and `mpUnreach` (RFC 4760). All routes share the attributes.
 */
export interface UpdateMessage {
  readonly kind: "update"
  readonly withdrawn: readonly Prefix[]
  readonly attributes: PathAttributes
  readonly nlri: readonly Prefix[]
}

/** A received UPDATE. After treat-as-withdraw, its routes of all families are in `withdrawn` (RFC 7606). */
export interface ReceivedUpdate extends UpdateMessage {
  readonly errors: readonly AttributeError[]
}

/** Builds the End-of-RIB marker: an empty UPDATE for IPv4 unicast, otherwise an empty MP_UNREACH_NLRI (RFC 4724 §2). */
export const buildEndOfRib = (family: IpFamily): UpdateMessage => ({
  kind: "update",
  withdrawn: [],
  attributes: family === "ipv4" ? {} : { mpUnreach: { family, withdrawn: [] } },
  nlri: [],
})

/** Returns the announced and withdrawn prefixes of all families. */
export function extractRoutes({ withdrawn, attributes: { mpReach, mpUnreach }, nlri }: UpdateMessage): {
  readonly announced: readonly Prefix[]
  readonly withdrawn: readonly Prefix[]
} {
  return {
    announced: [...nlri, ...(mpReach?.nlri ?? [])],
    withdrawn: [...withdrawn, ...(mpUnreach?.withdrawn ?? [])],
  }
}

/** Encodes an UPDATE without the header. The caller must respect the message size limit, as `packUpdates` does. */
export function encodeUpdateBody(update: UpdateMessage, context: AttributeContext): Uint8Array {
  const withdrawn = encodeNlri(update.withdrawn)
  const attributes = encodeAttributes(update.attributes, context)
  return concatBytes([
    encodeUint16(withdrawn.length),
    withdrawn,
    encodeUint16(attributes.length),
    attributes,
    encodeNlri(update.nlri),
  ])
}

/** Decodes an UPDATE (RFC 4271 §4.3, §6.3) with the revised error handling of RFC 7606. */
export function decodeUpdateBody(body: Uint8Array, context: AttributeContext): Result<ReceivedUpdate, ProtocolError> {
  const fields = splitBody(body)
  if (fields === undefined) {
    // The length fields are invalid, so the NLRI cannot be located and the session must be reset (RFC 7606 §3 (b), §5.3).
    return toProtocolFailure(
      errorCode.update,
      updateSubcode.malformedAttributeList,
      "the length fields of the UPDATE exceed the message size",
    )
  }
  const withdrawn = decodeNlri(fields.withdrawn, "ipv4")
  if (!withdrawn.ok) return withdrawn
  const nlri = decodeNlri(fields.nlri, "ipv4")
  if (!nlri.ok) return nlri
  const decoded = decodeAttributes(fields.attributes, context)
  if (!decoded.ok) return decoded
  const { attributes } = decoded.value
  const update: UpdateMessage = { kind: "update", withdrawn: withdrawn.value, attributes, nlri: nlri.value }
  const errors = [...decoded.value.errors, ...findMissingAttributes(update, decoded.value.errors)]
  if (errors.some(({ treatment }) => treatment === "withdraw")) {
    const routes = extractRoutes(update)
    const all = [...routes.withdrawn, ...routes.announced]
    return ok({ kind: "update", withdrawn: all, attributes: {}, nlri: [], errors })
  }
  return ok({ ...update, errors })
}

function splitBody(body: Uint8Array): { withdrawn: Uint8Array; attributes: Uint8Array; nlri: Uint8Array } | undefined {
  if (body.length < 4) return undefined
  const view = toDataView(body)
  const withdrawnEnd = 2 + view.getUint16(0)
  if (withdrawnEnd + 2 > body.length) return undefined
  const attributesEnd = withdrawnEnd + 2 + view.getUint16(withdrawnEnd)
  if (attributesEnd > body.length) return undefined
  return {
    withdrawn: body.subarray(2, withdrawnEnd),
    attributes: body.subarray(withdrawnEnd + 2, attributesEnd),
    nlri: body.subarray(attributesEnd),
  }
}

/** Finds missing mandatory attributes, which cause treat-as-withdraw (RFC 7606 §3 (d)). */
function findMissingAttributes(
  { attributes, nlri }: UpdateMessage,
  errors: readonly AttributeError[],
): AttributeError[] {
  if (nlri.length === 0 && attributes.mpReach === undefined) return []
  const mandatory = [
    { code: 1, isPresent: attributes.origin !== undefined },
    { code: 2, isPresent: attributes.asPath !== undefined },
    // Routes in MP_REACH_NLRI need no NEXT_HOP attribute (RFC 4760 §3).
    { code: 3, isPresent: attributes.nextHop !== undefined || nlri.length === 0 },
  ]
  return mandatory
    .filter(({ code, isPresent }) => !isPresent && !errors.some((known) => known.code === code))
    .map(({ code }) => ({ code, treatment: "withdraw", reason: `mandatory path attribute ${code} is missing` }))
}
