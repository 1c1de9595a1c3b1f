import type { ServedKind } from "./kinds/kind.ts"
import { getVersionPath, openApiInfo } from "./openapi.ts"
import type { KindRegistry } from "./registry.ts"

// This file builds a minimal OpenAPI v2 document. It declares only that PATCH supports `dryRun`, because kubectl 1.20 checks this
// before it runs `kubectl diff`.

/** Encodes the document as gnostic protobuf if the client accepts that, and as JSON otherwise. */
export function buildOpenApiV2(
  registry: KindRegistry,
  accept: string | undefined,
): { readonly type: string; readonly bytes: Uint8Array } {
  if (accept?.includes("protobuf") !== true) {
    const document = { swagger: "2.0", info: openApiInfo, paths: {}, definitions: {} }
    return { type: "application/json", bytes: Buffer.from(JSON.stringify(document)) }
  }
  // In the protobuf Document message, field 1 is the Swagger version, field 2 is the info (title and version), and field 8 has
  // the paths.
  const info = [encodeField(1, openApiInfo.title), encodeField(2, openApiInfo.version)]
  const paths = registry.kinds
    .filter((kind) => kind.verbs.includes("patch"))
    .map((kind) => encodeField(2, encodePathItem(kind)))
  return {
    type: "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
    bytes: Buffer.concat([encodeField(1, "2.0"), encodeField(2, info), encodeField(8, paths)]),
  }
}

/** Encodes the OpenAPI v2 path entry of a Kubernetes kind as a protobuf NamedPathItem message. */
function encodePathItem(kind: ServedKind): Buffer[] {
  const name = `/${getVersionPath(kind)}${kind.isNamespaced ? "/namespaces/{namespace}" : ""}/${kind.resource}/{name}`
  // Declare that the PATCH operation accepts the query parameter `dryRun`.
  // Field 8 of an Operation holds its parameters.
  const dryRun = encodeField(8, [
    // Encode a parameter whose location (protobuf field 2) is "query" and whose name (field 4) is "dryRun".
    // The three outer fields are wrappers: Parameter (1), NonBodyParameter (2) and QueryParameterSubSchema (3).
    encodeField(1, [encodeField(2, [encodeField(3, [encodeField(2, "query"), encodeField(4, "dryRun")])])]),
  ])
  const gvk = JSON.stringify({ group: kind.group, version: kind.version, kind: kind.kind })
  // Field 13 of an Operation holds its vendor extensions.
  // A vendor extension is a protobuf NamedAny. Field 1 is the name. Field 2 is the value, whose own field 2 holds YAML text.
  const extension = encodeField(13, [
    encodeField(1, "x-kubernetes-group-version-kind"),
    encodeField(2, [encodeField(2, gvk)]),
  ])
  // Field 1 is the URL path. Field 2 is the PathItem, whose field 8 is the PATCH Operation.
  return [encodeField(1, name), encodeField(2, [encodeField(8, [dryRun, extension])])]
}

/** Encodes one length-delimited protobuf field. */
function encodeField(number: number, content: string | readonly Buffer[]): Buffer {
  const bytes = typeof content === "string" ? Buffer.from(content) : Buffer.concat(content)
  return Buffer.concat([encodeVarint(number * 8 + 2), encodeVarint(bytes.length), bytes])
}

function encodeVarint(value: number): Buffer {
  const bytes: number[] = []
  let rest = value
  for (; rest >= 0x80; rest = Math.floor(rest / 0x80)) bytes.push((rest % 0x80) + 0x80)
  return Buffer.from([...bytes, rest])
}
