import { getObjectAt, type JsonObject } from "../../../common/json.ts"
import { sourceLabel } from "../../../config/pools.ts"
import { configurationCollections } from "../../../kubernetes/client/watch/parse/configuration.ts"
import { initialName } from "../../../kubernetes/client/writers/initial-pool.ts"
import { hasManifest } from "../manifests/dropped-fields.ts"
import { createObjectSet, getObjectId, isMetalLBResource, type ObjectSet } from "../manifests/objects.ts"
import type { Manifest } from "../manifests/parse.ts"

const prunedKinds = ["AddressSource", ...Object.values(configurationCollections("")).map(({ kind }) => kind)]

/** Returns the resources that configure Troupe and that the manifests lack, except those that Troupe itself has made. */
export function findPruned(present: ObjectSet, manifests: readonly Manifest[], installNamespace: string): ObjectSet {
  const named = createObjectSet(manifests.map(({ object }) => object).filter(isMetalLBResource), installNamespace)
  const isPruned = (object: JsonObject) => {
    const { kind, namespace, name } = getObjectId(object, installNamespace)
    // Once somebody has applied a manifest to an initial resource, it is theirs.
    const isInitial = name === initialName && !hasManifest(object)
    const isGenerated = isInitial || getObjectAt(object, "metadata", "labels")[sourceLabel] === name
    return isMetalLBResource(object) && prunedKinds.includes(kind) && namespace === installNamespace && !isGenerated
  }
  return new Map(present.entries().filter(([key, object]) => !named.has(key) && isPruned(object)))
}
