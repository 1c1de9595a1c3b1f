import { notAcceptableError } from "./status.ts"

/** The response format that was chosen from the request's Accept header. */
export interface ResponseFormat {
  readonly as: "object" | "Table" | "PartialObjectMetadata" | "PartialObjectMetadataList" | "APIGroupDiscoveryList"
  readonly version: string
  readonly isYaml: boolean
}

const plain: ResponseFormat = { as: "object", version: "", isYaml: false }
const transforms = ["Table", "PartialObjectMetadata", "PartialObjectMetadataList"] as const

/**
 * Returns the first supported format in an Accept header. Responses never use protobuf.
 * @throws {ApiError} 406 if none is supported.
 */
export function negotiateFormat(accept: string | undefined, isDiscovery = false): ResponseFormat {
  if (accept === undefined || accept.trim() === "") return plain
  for (const clause of accept.split(",").slice(0, 50)) {
    const [type = "", ...rest] = clause.split(";").map((part) => part.trim())
    const parameters = new Map(rest.map((part) => [part.split("=")[0] ?? "", part.split("=").slice(1).join("=")]))
    const isYaml = type === "application/yaml" || type === "application/x-yaml"
    if (!isYaml && !["application/json", "*/*", "application/*"].includes(type)) continue
    const as = parameters.get("as")
    const version = parameters.get("v") ?? ""
    if (as === undefined) return { as: "object", version: "", isYaml }
    if (isDiscovery && as === "APIGroupDiscoveryList" && version === "v2") return { as, version, isYaml }
    const transform = transforms.find((name) => name === as)
    if (transform !== undefined && !isDiscovery && parameters.get("g") === "meta.k8s.io") {
      if (version === "v1" || version === "v1beta1") return { as: transform, version, isYaml }
    }
  }
  throw notAcceptableError(["application/json", "application/yaml"])
}
