import type {
  ConfigResources,
  NodeGateways,
  ParsedNamespace,
  ParsedNode,
  ParsedResource,
  ParsedSecret,
} from "../../../../config/objects.ts"
import type { ConfigurationKind } from "../../../../config/validation-error.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import { type Collection, metallbCollection } from "../../connection/collections.ts"
import type { Informer } from "../informer.ts"
import type { ApiObject } from "../../../objects.ts"
import { parseResource } from "./resource.ts"
import { getResourceVersion } from "../../connection/metadata.ts"

/** Returns the API collections of MetalLB's configuration resources. The keys match the fields of `ConfigResources`. */
export const configurationCollections = (namespace: string) =>
  ({
    pools: metallbCollection(namespace, "ipaddresspools", "IPAddressPool"),
    l2Advertisements: metallbCollection(namespace, "l2advertisements", "L2Advertisement"),
    bgpAdvertisements: metallbCollection(namespace, "bgpadvertisements", "BGPAdvertisement"),
    peers: metallbCollection(namespace, "bgppeers", "BGPPeer", "v1beta2"),
    communities: metallbCollection(namespace, "communities", "Community"),
    bfdProfiles: metallbCollection(namespace, "bfdprofiles", "BFDProfile"),
  }) satisfies Record<
    Exclude<
      keyof ConfigResources,
      "nodes" | "namespaces" | "passwordSecrets" | "gateways" | "apiAddresses" | "ownApiAddress"
    >,
    Collection<ConfigurationKind>
  >

type Resources = ReturnType<typeof configurationCollections>
/** An informer for each kind of configuration resource, such as IPAddressPool. */
export type ResourceInformers = { readonly [K in keyof Resources]: Informer<ParsedResource> }

/** Returns a function that parses a custom resource for the informer cache. */
export function createResourceParser({ kind }: Collection<ConfigurationKind>) {
  const versions = new WeakMap<ParsedResource, string>()
  return (object: ApiObject, previous: ParsedResource | undefined): ParsedResource => {
    // A rollback to an older MetalLB restores its CRD first, which hides newer fields of a peer that nobody has changed.
    // Following that would restart the sessions of all remaining speakers at once, and drop an IP family.
    const version = getResourceVersion(object)
    if (kind === "BGPPeer" && version !== "" && previous && versions.get(previous) === version) return previous
    const parsed = parseResource(object, kind)
    versions.set(parsed, version)
    return parsed
  }
}

/** Collects the cached objects into one configuration. `secrets` is undefined if Secrets are not watched. */
export function collectResources(
  resources: ResourceInformers,
  nodes: Informer<ParsedNode>,
  namespaces: Informer<ParsedNamespace> | undefined,
  secrets: Informer<ParsedSecret> | undefined,
  gateways: Informer<NodeGateways> | undefined,
): ConfigResources {
  return omitUndefined({
    pools: listResources(resources.pools),
    l2Advertisements: listResources(resources.l2Advertisements),
    bgpAdvertisements: listResources(resources.bgpAdvertisements),
    peers: listResources(resources.peers),
    communities: listResources(resources.communities),
    bfdProfiles: listResources(resources.bfdProfiles),
    passwordSecrets: secrets && [...secrets.values.values()],
    nodes: [...nodes.values.values()],
    namespaces: [...(namespaces?.values.values() ?? [])],
    gateways: gateways?.values.size ? [...gateways.values.values()] : undefined,
  })
}

/** Returns an informer's cached resources. The cast is safe, because each spec has the types of its schema. */
const listResources = <Spec>(informer: Informer<ParsedResource>) =>
  [...informer.values.values()] as ParsedResource<unknown>[] as ParsedResource<Spec>[]
