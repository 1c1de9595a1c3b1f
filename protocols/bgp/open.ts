import { type IpFamily, type Ip, ipFromBytes, ipToBytes } from "../ip.ts"
import { ok, type Result } from "../../common/result.ts"
import { type BgpCapability, encodeCapability, decodeCapability } from "./capability.ts"
import { afiSafiByFamily, bgpFamilies } from "./family.ts"
import { afi, asTrans, capabilityCode, errorCode, headerSubcode, openSubcode } from "./iana.ts"
import { type ProtocolError, type ProtocolFailure, toProtocolFailure } from "./notification.ts"
import { concatBytes, encodeUint16, toDataView } from "./writer.ts"

/** An OPEN message (RFC 4271 §4.2). */
export interface OpenMessage {
  readonly kind: "open"
  readonly version: number
  /** The 2-octet My Autonomous System field. It holds AS_TRANS if the AS number needs 4 octets. */
  readonly myAs: number
  readonly holdSeconds: number
  readonly identifier: Ip
  readonly capabilities: readonly BgpCapability[]
}

/** The capabilities to advertise, in addition to 4-octet AS numbers. */
export interface CapabilityOffer {
  readonly families: readonly IpFamily[]
  /** Offers IPv4 routes with an IPv6 next hop (RFC 8950). */
  readonly extendedNextHop?: boolean
  /** Offers route refresh, both plain (RFC 2918) and enhanced (RFC 7313). */
  readonly routeRefresh?: boolean
  /** If true, our OPEN offers the Extended Message capability, which allows messages of up to 65535 octets (RFC 8654). */
  readonly extendedMessage?: boolean
  readonly gracefulRestart?: OfferedGracefulRestart
  /** If true, our OPEN has no capabilities, not even 4-octet AS numbers. */
  readonly isBare?: true
}

/** The graceful restart capability to advertise (RFC 4724 §3). The Forwarding State bits are always set. */
interface OfferedGracefulRestart {
  /** How long the peer may keep our routes after the session ends. At most 4095. */
  readonly seconds: number
  /** The Restart State bit, which says that the sender has just restarted (RFC 4724 §3). */
  readonly restarting: boolean
  /** The Notification bit, with which the peer keeps our routes also after its hold timer has expired (RFC 8538 §4). */
  readonly notifications: boolean
}

/** The default capabilities. They produce the same OPEN as MetalLB's native speaker sends. */
export const defaultCapabilityOffer: CapabilityOffer = { families: bgpFamilies }

export function buildOpenMessage(
  asn: number,
  holdSeconds: number,
  identifier: Ip,
  offer = defaultCapabilityOffer,
): OpenMessage {
  const { families, extendedNextHop, routeRefresh, extendedMessage, gracefulRestart } = offer
  const capabilities: BgpCapability[] = families.map((family) => ({
    kind: "multiprotocol",
    ...afiSafiByFamily[family],
  }))
  if (extendedNextHop) {
    capabilities.push({ kind: "extended-next-hop", encodings: [{ ...afiSafiByFamily.ipv4, nextHopAfi: afi.ipv6 }] })
  }
  if (routeRefresh) capabilities.push({ kind: "route-refresh" }, { kind: "enhanced-route-refresh" })
  if (extendedMessage) capabilities.push({ kind: "extended-message" })
  if (gracefulRestart !== undefined) {
    const { seconds, restarting, notifications } = gracefulRestart
    const kept = families.map((family) => ({ ...afiSafiByFamily[family], forwarding: true }))
    capabilities.push({ kind: "graceful-restart", restarting, notifications, seconds, families: kept })
  }
  capabilities.push({ kind: "four-octet-as", asn })

  return {
    kind: "open",
    version: 4,
    myAs: asn > 0xffff ? asTrans : asn,
    holdSeconds,
    identifier,
    capabilities: offer.isBare ? [] : capabilities,
  }
}

/** Returns the sender's AS number, preferring the 4-octet capability (RFC 6793 §4.1). */
export const getOpenAsn = (open: OpenMessage): number => findFourOctetAs(open) ?? open.myAs

/** Returns true if the OPEN has the capability for 4-octet AS numbers (RFC 6793). */
export const supportsFourOctetAs = (open: OpenMessage): boolean => findFourOctetAs(open) !== undefined

const findFourOctetAs = (open: OpenMessage): number | undefined => findCapability(open, "four-octet-as")?.asn

export function findCapability<K extends BgpCapability["kind"]>(
  { capabilities }: OpenMessage,
  kind: K,
): Extract<BgpCapability, { kind: K }> | undefined {
  return capabilities.find((capability): capability is Extract<BgpCapability, { kind: K }> => capability.kind === kind)
}

/** Returns true if the peer advertises multiprotocol or graceful restart, and so understands End-of-RIB (RFC 4724 §2). */
export const expectsEndOfRib = ({ capabilities }: OpenMessage): boolean =>
  capabilities.some(({ kind }) => kind === "multiprotocol" || kind === "graceful-restart")

/** Encodes an OPEN without the message header. All capabilities go into one optional parameter. */
export function encodeOpenBody(open: OpenMessage): Uint8Array {
  const capabilities = concatBytes(open.capabilities.map(encodeCapability))
  const parameters =
    capabilities.length === 0
      ? new Uint8Array(0)
      : concatBytes([Uint8Array.of(capabilitiesParameter, capabilities.length), capabilities])
  return concatBytes([
    Uint8Array.of(open.version),
    encodeUint16(open.myAs),
    encodeUint16(open.holdSeconds),
    ipToBytes(open.identifier),
    Uint8Array.of(parameters.length),
    parameters,
  ])
}

const capabilitiesParameter = 2

/** Decodes an OPEN and checks its syntax and version. `acceptOpen` checks the values. */
export function decodeOpenBody(body: Uint8Array): Result<OpenMessage, ProtocolError> {
  if (body.length < 10) return rejectLength(body.length + 19)
  const view = toDataView(body)
  const version = view.getUint8(0)
  if (version !== 4) {
    return toProtocolFailure(
      errorCode.open,
      openSubcode.unsupportedVersion,
      `BGP version ${version}, want 4`,
      encodeUint16(4),
    )
  }
  const identifier = ipFromBytes(body.subarray(5, 9))
  if (identifier === undefined) return rejectLength(body.length + 19)
  const capabilities = decodeParameters(body)
  if (!capabilities.ok) return capabilities
  return ok({
    kind: "open",
    version,
    myAs: view.getUint16(1),
    holdSeconds: view.getUint16(3),
    identifier,
    capabilities: capabilities.value,
  })
}

const rejectLength = (length: number): ProtocolFailure =>
  toProtocolFailure(
    errorCode.header,
    headerSubcode.badLength,
    `the OPEN message has an invalid length of ${length} octets`,
    encodeUint16(length),
  )

/** Decodes optional parameters in the standard (RFC 4271 §4.2) or extended format (RFC 9072). */
function decodeParameters(body: Uint8Array): Result<readonly BgpCapability[], ProtocolError> {
  const isExtended = body[9] === 255 && body[10] === 255 && body.length >= 13
  const start = isExtended ? 13 : 10
  const declared = isExtended ? toDataView(body).getUint16(11) : (body[9] ?? 0)
  const parameters = body.subarray(start)
  if (declared !== parameters.length) {
    return rejectParameter(`the OPEN declares ${declared} octets of parameters, but has ${parameters.length}`)
  }
  const header = isExtended ? 3 : 2
  const capabilities: BgpCapability[] = []
  let at = 0
  while (at < parameters.length) {
    if (parameters.length - at < header) return rejectParameter("a parameter of the OPEN message has no length")
    const type = parameters[at] ?? 0
    const length = isExtended ? toDataView(parameters).getUint16(at + 1) : (parameters[at + 1] ?? 0)
    const value = parameters.subarray(at + header, at + header + length)
    if (value.length < length) return rejectParameter(`optional parameter ${type} of the OPEN message is truncated`)
    if (type !== capabilitiesParameter) {
      const reason = `the OPEN message has an optional parameter of unknown type ${type}`
      return toProtocolFailure(errorCode.open, openSubcode.unsupportedParameter, reason)
    }
    const problem = decodeCapabilities(value, capabilities)
    if (problem !== undefined) return rejectParameter(problem)
    at += header + length
  }
  return ok(capabilities)
}

/** Builds the error for a malformed optional parameter in an OPEN message. Its subcode is 0 (RFC 4271 §6.2). */
const rejectParameter = (reason: string): ProtocolFailure => toProtocolFailure(errorCode.open, 0, reason)

function decodeCapabilities(bytes: Uint8Array, capabilities: BgpCapability[]): string | undefined {
  let at = 0
  while (at < bytes.length) {
    const code = bytes[at] ?? 0
    const length = bytes[at + 1]
    if (length === undefined) return `capability ${code} in the OPEN message has no length`
    const value = bytes.subarray(at + 2, at + 2 + length)
    if (value.length < length) return `capability ${code} in the OPEN message is truncated`
    const capability = decodeCapability(code, value)
    if (typeof capability !== "string") capabilities.push(capability)
    // A session can do without any other capability, so a malformed one counts as absent. MetalLB reads only these two.
    else if (code === capabilityCode.multiprotocol || code === capabilityCode.fourOctetAs) return capability
    at += 2 + length
  }
  return undefined
}
