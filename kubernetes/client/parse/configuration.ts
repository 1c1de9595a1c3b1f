import type {
  MetallbConfigResources,
  ParsedNamespace,
  ParsedNode,
  ParsedCustomResource,
  ParsedSecret,
} from "../../../config/objects.ts"
import type { ConfigurationKind } from "../../../config/validation-error.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { type ApiResourceCollection, metallbCollection } from "../collections.ts"
import type { Informer } from "../informer.ts"
import type { JsonObject } from "../json.ts"
import type { ApiClientLogger } from "../log.ts"
import { parseConfigurationResource } from "./resource.ts"

/** Returns the API collections of MetalLB's configuration resources. The keys match the fields of `MetallbConfigResources`. */
export const getMetallbConfigApiCollections = (namespace: string) =>
  ({
    pools: metallbCollection(namespace, "ipaddresspools", "IPAddressPool"),
    l2Advertisements: metallbCollection(namespace, "l2advertisements", "L2Advertisement"),
    bgpAdvertisements: metallbCollection(namespace, "bgpadvertisements", "BGPAdvertisement"),
    peers: metallbCollection(namespace, "bgppeers", "BGPPeer", "v1beta2"),
    communities: metallbCollection(namespace, "communities", "Community"),
    bfdProfiles: metallbCollection(namespace, "bfdprofiles", "BFDProfile"),
  }) satisfies Record<
    Exclude<keyof MetallbConfigResources, "nodes" | "namespaces" | "passwordSecrets">,
    ApiResourceCollection<ConfigurationKind>
  >

type Resources = ReturnType<typeof getMetallbConfigApiCollections>
/** An informer for each kind of configuration resource, such as IPAddressPool. */
export type ConfigurationInformers = { readonly [K in keyof Resources]: Informer<ParsedCustomResource> }

/**
 * Returns a function that parses a custom resource for the informer cache. If an object violates the schema, the function logs
 * the errors and returns the last valid version.
 */
export function createCustomResourceParser({ kind }: ApiResourceCollection<ConfigurationKind>, log: ApiClientLogger) {
  return (object: JsonObject, previous: ParsedCustomResource | undefined): ParsedCustomResource | undefined => {
    const parsed = parseConfigurationResource(object, kind)
    if (parsed.ok) return parsed.value
    for (const { message } of parsed.error.slice(0, 10))
      log.error(
        previous
          ? `${kind} ${parsed.name}: ${message}. The last valid version of this resource stays active`
          : `${kind} ${parsed.name}: ${message}. This resource is ignored`,
      )
    return previous
  }
}

/** Collects the cached objects into one configuration. `secrets` is undefined if Secrets are not watched. */
export function collectMetallbConfigResources(
  resources: ConfigurationInformers,
  nodes: Informer<ParsedNode>,
  namespaces: Informer<ParsedNamespace>,
  secrets: Informer<ParsedSecret> | undefined,
): MetallbConfigResources {
  return omitUndefined({
    pools: listResources(resources.pools),
    l2Advertisements: listResources(resources.l2Advertisements),
    bgpAdvertisements: listResources(resources.bgpAdvertisements),
    peers: listResources(resources.peers),
    communities: listResources(resources.communities),
    bfdProfiles: listResources(resources.bfdProfiles),
    passwordSecrets: secrets && [...secrets.values.values()],
    nodes: [...nodes.values.values()],
    namespaces: [...namespaces.values.values()],
  })
}

/** Returns an informer's cached resources. The cast is safe, because each spec was validated against its schema. */
const listResources = <Spec>(informer: Informer<ParsedCustomResource>) =>
  [...informer.values.values()] as ParsedCustomResource<unknown>[] as ParsedCustomResource<Spec>[]
