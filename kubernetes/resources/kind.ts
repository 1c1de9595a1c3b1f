import { objectSchema, type TypedSchema, stringSchema } from "../../config/resources/schema.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"

/** The input from which the CRD of a custom resource is generated. */
export interface CrdSpec {
  /** The API group. It defaults to `metallb.io`. */
  readonly group?: string
  readonly kind: string
  readonly plural: string
  /** The API versions of the kind. Exactly one is the storage version. */
  readonly versions: readonly CrdVersionSpec[]
  /** True if a webhook converts between the versions. */
  readonly hasConversionWebhook?: boolean
}

interface CrdVersionSpec {
  readonly name: string
  readonly description: string
  readonly isStorage: boolean
  readonly deprecationWarning?: string
  readonly properties: { readonly spec?: TypedSchema; readonly status?: TypedSchema }
  /** The top-level fields that an object of this kind must have. By default, there are none. */
  readonly required?: readonly "spec"[]
  readonly columns: readonly PrinterColumn[]
}

/** A column in the output of `kubectl get`. If `isWide` is true, the column appears only with `-o wide`. */
export interface PrinterColumn {
  readonly name: string
  readonly path: string
  readonly type: "string" | "boolean" | "integer" | "date"
  readonly isWide?: boolean
}

/** A CustomResourceDefinition (`apiextensions.k8s.io/v1`) as plain data. */
export interface CustomResourceDefinition {
  readonly apiVersion: "apiextensions.k8s.io/v1"
  readonly kind: "CustomResourceDefinition"
  readonly metadata: {
    readonly annotations: Readonly<Record<string, string>>
    /** The labels of the CRD. They let users select all CRDs, for example to delete them. */
    readonly labels: Readonly<Record<string, string>>
    readonly name: string
  }
  readonly spec: {
    readonly group: string
    readonly names: {
      readonly kind: string
      readonly listKind: string
      readonly plural: string
      readonly singular: string
    }
    readonly scope: "Namespaced"
    readonly versions: readonly CrdManifestVersion[]
    readonly conversion?: object
  }
}

interface Column {
  readonly jsonPath: string
  readonly name: string
  readonly type: string
  readonly priority?: number
}

interface CrdManifestVersion {
  readonly additionalPrinterColumns?: readonly Column[]
  readonly deprecated?: boolean
  readonly deprecationWarning?: string
  readonly name: string
  readonly schema: { readonly openAPIV3Schema: TypedSchema }
  readonly served: boolean
  readonly storage: boolean
  readonly subresources: { readonly status: Readonly<Record<string, never>> }
}

/** The API group of MetalLB's custom resources. */
export const metallbApiGroup = "metallb.io"

/** Builds the schema of the whole object, including `apiVersion`, `kind` and `metadata`. */
const buildObjectSchema = ({ description, properties, required = [] }: CrdVersionSpec): TypedSchema =>
  objectSchema(
    description,
    {
      apiVersion: stringSchema("Group and version of this object's schema."),
      kind: stringSchema("The kind of this object."),
      metadata: { type: "object" },
      ...properties,
    },
    required,
  )

const annotations = {
  // Deleting a CRD deletes all its objects.
  "argocd.argoproj.io/sync-options": "Prune=false",
  // Copied from MetalLB's CRDs, because tools that compare CRDs also compare this annotation.
  "controller-gen.kubebuilder.io/version": "v0.19.0",
}

const conversion = {
  strategy: "Webhook",
  webhook: {
    conversionReviewVersions: ["v1beta1", "v1beta2"],
    clientConfig: {
      service: { namespace: "metallb-system", name: "metallb-webhook-service", path: "/convert" },
    },
  },
}

/** Builds the CustomResourceDefinition of a kind. */
export function buildCrd(resource: CrdSpec): CustomResourceDefinition {
  const { kind, plural, group = metallbApiGroup } = resource
  return {
    apiVersion: "apiextensions.k8s.io/v1",
    kind: "CustomResourceDefinition",
    metadata: { annotations, labels: { "app.kubernetes.io/part-of": "metallb" }, name: `${plural}.${group}` },
    spec: omitUndefined({
      group,
      names: { kind, listKind: `${kind}List`, plural, singular: kind.toLowerCase() },
      scope: "Namespaced",
      versions: resource.versions.map(buildDefinitionVersion),
      conversion: resource.hasConversionWebhook === true ? conversion : undefined,
    }),
  }
}

function buildDefinitionVersion(version: CrdVersionSpec): CrdManifestVersion {
  const { deprecationWarning } = version
  const columns = version.columns.map(
    ({ name, path, type, isWide }): Column =>
      omitUndefined({ jsonPath: path, name, priority: isWide === true ? 10 : undefined, type }),
  )
  return omitUndefined({
    additionalPrinterColumns: columns.length > 0 ? columns : undefined,
    deprecated: deprecationWarning === undefined ? undefined : true,
    deprecationWarning,
    name: version.name,
    schema: { openAPIV3Schema: buildObjectSchema(version) },
    served: true,
    storage: version.isStorage,
    subresources: { status: {} },
  })
}
