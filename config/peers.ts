import { omitUndefined } from "../common/omit-undefined.ts"
import { type IpFamily, type Ip, parseIp } from "../protocols/ip.ts"
import { describeInvalidSelector } from "./advertisements.ts"
import type { BFDProfileSpec, BGPPeerSpec, ParsedResource, ParsedSecret } from "./objects.ts"
import { type AddError, collectErrors, type ValidationError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"
import { parsePeerAnnotations } from "./peer-annotations.ts"
import { readConnectSeconds, parsePeerTimers } from "./peer-timers.ts"
import type { SecretText } from "./secret-text.ts"
import { findDuplicateSelector } from "./selector.ts"
import type { Peer, PeerSession } from "./snapshot.ts"
import { parsePeerSources } from "./peer-sources.ts"

type BgpPeerResource = ParsedResource<BGPPeerSpec>

/**
 * Returns the valid BGPPeers. Adds the errors of invalid ones to `errors`. `peer-references.ts` checks references to other
 * objects.
 */
export function parsePeers(
  peers: readonly BgpPeerResource[],
  namespace: string,
  errors: ValidationError[],
  profiles: ReadonlyMap<string, BFDProfileSpec>,
  secrets?: readonly ParsedSecret[],
): Peer[] {
  return peers.flatMap((resource) => {
    const { addError, isValid } = collectErrors(errors, "BGPPeer", resource.name)
    const addPeerError: AddError = (field, text) => addError(field, `parsing peer ${resource.name} ${text}`)
    const peer = readPeer(resource, namespace, addPeerError, secrets)
    const { bfdProfile } = resource.spec
    if (!isValid() || peer === undefined) return []
    const bfd = bfdProfile ? profiles.get(bfdProfile) : undefined
    return [bfd === undefined ? peer : { ...peer, bfd }]
  })
}

/**
 * Validates one BGPPeer with MetalLB's rules, in MetalLB's order. Errors that affect only this peer's BGP session, such as a
 * source address of the wrong family, are reported when the session starts.
 */
function readPeer(
  resource: BgpPeerResource,
  namespace: string,
  addError: AddError,
  secrets: readonly ParsedSecret[] | undefined,
): Peer | undefined {
  const { name, annotations } = resource
  const spec = readLikeFrr(resource.spec)
  const { myASN, peerASN = 0, dynamicASN = "", interface: device = "", nodeSelectors = [] } = spec

  checkIdentity(spec, addError)
  const timers = parsePeerTimers(spec, (field, text) => addError(field, `invalid BGPPeer timers: ${text}`))

  const readIp = (field: "peerAddress" | "routerID" | "sourceAddress", label: string): Ip | undefined => {
    const text = spec[field] ?? ""
    const parsed = parseIp(text)
    if (text !== "" && parsed === undefined) addError(field, `invalid ${label} ${quoteGoString(text)}`)
    return parsed
  }
  const address = readIp("peerAddress", "BGPPeer address")
  const routerId = readIp("routerID", "router ID")
  const sourceAddress = readIp("sourceAddress", "source IP")

  checkNodeSelectors(name, nodeSelectors, addError)
  if (spec.password && spec.passwordSecret?.name)
    addError(
      "passwordSecret",
      `can not have both password and secret ref set in peer config ${quoteGoString(namespace)}/${quoteGoString(name)}`,
    )

  const connectSeconds = readConnectSeconds(spec, addError)
  const extras = parsePeerAnnotations(annotations, spec, addError)
  const from = parsePeerSources(resource, addError)
  const password = getPassword(spec, secrets)
  if (address === undefined && device === "") return undefined

  const session: PeerSession = omitUndefined({
    // `localASN` replaces `myASN` in the OPEN and in AS paths, like FRR's `local-as … no-prepend replace-as`.
    myASN: spec.localASN || myASN,
    peerASN: isDynamic(dynamicASN) ? dynamicASN : peerASN,
    address: address ?? device,
    // 179 is the CRD's default. It is repeated here for objects to which no defaults were applied.
    port: spec.peerPort || 179,
    ...timers,
    connectSeconds,
    sourceAddress,
    interface: device || undefined,
    vrf: spec.vrf || undefined,
    routerId,
    // An empty password in a Secret turns TCP MD5 off, as in MetalLB.
    password: typeof password === "object" && password.equals("") ? undefined : password,
    // An unnumbered session carries IPv4 routes with an IPv6 next hop (RFC 8950), as in FRR.
    families: spec.dualStackAddressFamily === true || device !== "" ? ["ipv4", "ipv6"] : undefined,
    gracefulRestart: spec.enableGracefulRestart === true ? { seconds: restartSeconds } : undefined,
    ...extras,
  })

  return omitUndefined({
    name,
    nodeSelectors,
    session,
    from,
    isPasswordUnread: (password === undefined && Boolean(spec.passwordSecret?.name)) || undefined,
    multihop: spec.ebgpMultiHop || undefined,
  })
}

/** Checks the fields that say who the two sides are: their AS numbers, and the peer's address or interface. */
function checkIdentity(spec: BgpPeerResource["spec"], addError: AddError): void {
  const { myASN, peerASN = 0, dynamicASN = "", peerAddress = "", interface: device = "" } = spec
  if (myASN === 0) addError("myASN", "missing local ASN")
  if (peerASN === 0 && dynamicASN === "") addError("peerASN", "missing peer ASN and dynamicASN")
  if (peerASN !== 0 && dynamicASN !== "") addError("dynamicASN", "both peer ASN and dynamicASN specified")
  if (!isDynamic(dynamicASN) && dynamicASN !== "") addError("dynamicASN", `invalid dynamicASN ${dynamicASN}`)
  if (spec.ebgpMultiHop === true && peerASN === myASN)
    addError("ebgpMultiHop", "invalid ebgp-multihop parameter set for an ibgp peer")

  if (peerAddress === "" && device === "") addError("peerAddress", "peer has no Address or Interface specified")
  if (peerAddress !== "" && device !== "") addError("interface", "peer has both Address and Interface specified")
}

/** A session carries only the family of its peer's address, unless it is unnumbered or the BGPPeer asks for both. */
export const carriesFamily = ({ peerAddress, dualStackAddressFamily }: BGPPeerSpec, family: IpFamily): boolean =>
  !peerAddress || dualStackAddressFamily === true || peerAddress.includes(":") === (family === "ipv6")

/** MetalLB copies these texts into `frr.conf`. FRR skips the white space around them, and calls the main VRF "default". */
function readLikeFrr(spec: BGPPeerSpec): BGPPeerSpec {
  const vrf = spec.vrf?.trim()
  return omitUndefined({
    ...spec,
    password: spec.password?.trim(),
    interface: spec.interface?.trim(),
    vrf: vrf === "default" ? undefined : vrf,
  })
}

/** The restart time for BGP graceful restart, in seconds. It equals FRR's default. */
const restartSeconds = 120

const isDynamic = (text: string): text is "internal" | "external" => text === "internal" || text === "external"

function checkNodeSelectors(name: string, selectors: NonNullable<BGPPeerSpec["nodeSelectors"]>, addError: AddError) {
  const duplicate = findDuplicateSelector(selectors, "nodeSelectors")
  if (duplicate !== undefined) addError("nodeSelectors", duplicate)
  for (const selector of selectors) {
    const error = describeInvalidSelector(selector)
    if (error !== undefined) addError("nodeSelectors", `${error}\nfailed to convert peer ${name} node selector`)
  }
}

/** Returns the TCP MD5 password. As in MetalLB, the Secret is read from the peer's namespace, whatever the reference says. */
function getPassword(
  { password, passwordSecret }: BGPPeerSpec,
  secrets: readonly ParsedSecret[] | undefined,
): string | SecretText | undefined {
  if (password) return password
  const named = passwordSecret?.name
  return named ? secrets?.find(({ name }) => name === named)?.password : undefined
}
