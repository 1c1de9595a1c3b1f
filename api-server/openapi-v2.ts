import type { ServedKind } from "./kinds/kind.ts"
import { getApiVersionPath, openApiInfo } from "./openapi.ts"
import type { KindRegistry } from "./registry.ts"

// A minimal OpenAPI v2 document. It only declares `dryRun` for PATCH, which kubectl 1.20 checks before `diff`.

/** Encodes the document as gnostic protobuf if the client accepts that, and as JSON otherwise. */
export function buildOpenApiV2(
  registry: KindRegistry,
  accept: string | undefined,
): { readonly type: string; readonly bytes: Uint8Array } {
  if (accept?.includes("protobuf") !== true) {
    const document = { swagger: "2.0", info: openApiInfo, paths: {}, definitions: {} }
    return { type: "application/json", bytes: Buffer.from(JSON.stringify(document)) }
  }
  // Protobuf field numbers of Document: 1 swagger, 2 info (1 title, 2 version), 8 paths (2 path, repeated).
  const info = [encodeField(1, openApiInfo.title), encodeField(2, openApiInfo.version)]
  const paths = registry.kinds
    .filter((kind) => kind.verbs.includes("patch"))
    .map((kind) => encodeField(2, encodePathItem(kind)))
  return {
    type: "application/com.github.proto-openapi.spec.v2.v1.0+protobuf",
    bytes: Buffer.concat([encodeField(1, "2.0"), encodeField(2, info), encodeField(8, paths)]),
  }
}

/** Encodes a NamedPathItem. Its field numbers are 1 name, 2 value (8 patch: 8 parameters, 13 vendor extension). */
function encodePathItem(kind: ServedKind): Buffer[] {
  const name = `/${getApiVersionPath(kind)}${kind.isNamespaced ? "/namespaces/{namespace}" : ""}/${kind.resource}/{name}`
  // Field numbers: ParametersItem 1, Parameter 2, NonBodyParameter 3, QueryParameterSubSchema (2 in, 4 name).
  const dryRun = encodeField(8, [
    encodeField(1, [encodeField(2, [encodeField(3, [encodeField(2, "query"), encodeField(4, "dryRun")])])]),
  ])
  const gvk = JSON.stringify({ group: kind.group, version: kind.version, kind: kind.kind })
  // Field numbers of NamedAny: 1 name, 2 value (2 yaml).
  const extension = encodeField(13, [
    encodeField(1, "x-kubernetes-group-version-kind"),
    encodeField(2, [encodeField(2, gvk)]),
  ])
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
