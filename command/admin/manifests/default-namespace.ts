import { getObjectAt } from "../../../common/json.ts"
import { isMetalLBResource } from "./objects.ts"
import type { Manifest } from "./parse.ts"

/** Where objects go that name no namespace. */
export interface NamespaceDefaults {
  /** As for kubectl: that of `-n`, or else the context's. */
  readonly namespace: string
  readonly installNamespace: string
  /** True if the user's tool puts Troupe's resources, and their Secrets, into Troupe's namespace. */
  readonly assumeTroupeNamespace?: boolean | undefined
}

/** Gives an object the namespace in which it would be created, if its kind matters to Troupe. */
export function withNamespace(manifest: Manifest, defaults: NamespaceDefaults): Manifest {
  const { object } = manifest
  const metadata = getObjectAt(object, "metadata")
  const isOurs = isMetalLBResource(object) || object["kind"] === "Secret"
  if (!isOurs && object["kind"] !== "Service" && object["kind"] !== "EndpointSlice") return manifest
  if ((metadata["namespace"] ?? "") !== "") return manifest
  const namespace = isOurs && defaults.assumeTroupeNamespace ? defaults.installNamespace : defaults.namespace
  return { ...manifest, object: { ...object, metadata: { ...metadata, namespace } }, lacksNamespace: true }
}
