import { omitUndefined } from "../common/omit-undefined.ts"
import type { BFDProfileSpec, BGPPeerSpec, ParsedResource, ParsedSecret } from "./objects.ts"
import type { ParsedPool } from "./pools.ts"
import type { Pool } from "./snapshot.ts"
import type { ValidationError } from "./validation-error.ts"
import { quoteGoString } from "./go-text.ts"

type BgpPeerResource = ParsedResource<BGPPeerSpec>

/** The objects that a BGPPeer can refer to. */
export interface PeerReferenceTargets {
  readonly namespace: string
  /** The Secrets of the namespace. If the list is absent, references to Secrets are not checked. */
  readonly secrets?: readonly ParsedSecret[]
  /** The names of the existing BFDProfiles. If absent, validation does not check that a BGPPeer's BFD profile exists. */
  readonly profiles?: ReadonlySet<string>
}

/** The error for a Secret that cannot be used. It is marked as transient if the Secret does not exist yet. */
type SecretError = Pick<ValidationError, "text" | "isTransient">

/** Validates a peer's references to its Secret and its BFD profile. MetalLB checks these last. */
export function validatePeerReferences(peer: BgpPeerResource, targets: PeerReferenceTargets): ValidationError[] {
  const object = { kind: "BGPPeer", name: peer.name } as const
  const errors: ValidationError[] = []
  const secret = validatePasswordSecret(peer, targets)
  if (secret !== undefined) {
    const text = `parsing peer ${peer.name} ${secret.text}\nfailed to parse peer ${peer.name} password secret`
    errors.push(omitUndefined({ object, field: "passwordSecret", text, isTransient: secret.isTransient }))
  }
  const profile = peer.spec.bfdProfile ?? ""
  if (profile !== "" && targets.profiles !== undefined && !targets.profiles.has(profile)) {
    const text = `peer ${peer.name} referencing non existing bfd profile ${profile}`
    errors.push({ object, field: "bfdProfile", text, isTransient: true })
  }
  return errors
}

function validatePasswordSecret(
  { name, spec }: BgpPeerResource,
  { namespace, secrets }: PeerReferenceTargets,
): SecretError | undefined {
  const secretName = spec.passwordSecret?.name ?? ""
  // Skip the check if `password` is set too, because a separate error reports that combination.
  if (secretName === "" || secrets === undefined || spec.password) return undefined
  const secret = secrets.find((candidate) => candidate.name === secretName)
  if (secret === undefined)
    return {
      text: `secret ref not found for peer config ${quoteGoString(namespace)}/${quoteGoString(name)}`,
      isTransient: true,
    }
  const location = `${quoteGoString(namespace)}/${quoteGoString(secretName)}`
  if (secret.type !== "kubernetes.io/basic-auth")
    return { text: `secret type mismatch on ${location}, type "kubernetes.io/basic-auth" is expected ` }
  if (secret.password === undefined) return { text: `password not specified in the secret ${location}` }
  return undefined
}

/** Rejects BFD echo mode for BGP peers to which a pool with IPv6 addresses is advertised, as MetalLB does. */
export function validateEchoMode(
  pools: Iterable<ParsedPool & Pick<Pool, "bgpAdvertisements">>,
  peers: readonly BgpPeerResource[],
  profiles: ReadonlyMap<string, BFDProfileSpec>,
): ValidationError[] {
  const echoing = peers.filter(({ spec }) => profiles.get(spec.bfdProfile ?? "")?.echoMode === true)
  const errors: ValidationError[] = []
  for (const pool of pools) {
    if (!pool.entries.some(({ family }) => family === "ipv6")) continue
    for (const { name, peers: named } of pool.bgpAdvertisements)
      for (const peer of echoing) {
        if (named.length > 0 && !named.includes(peer.name)) continue
        const text = `pool ${pool.name} has bgpadvertisement ${name} which references peer ${peer.name} which has bfd echo enabled, which is not possible`
        errors.push({ object: { kind: "BGPPeer", name: peer.name }, field: "bfdProfile", text })
      }
  }
  return errors
}
