import { UsageError } from "../../common/user-error.ts"

/** A Service as a person names it: `NAME`, with or without `-n NAMESPACE`, or `NAMESPACE/NAME`. */
export function serviceNamed(text: string, given: string | undefined): (usual: string) => string {
  const parts = /^(?:([^/]+)\/)?([^/]+)$/.exec(text)
  if (parts === null) throw new UsageError(`Invalid Service name "${text}". Use NAME, NAMESPACE/NAME or an address.`)
  const [, before, name = ""] = parts
  if (before !== undefined && given !== undefined && before !== given)
    throw new UsageError(`The namespace of ${text} does not match -n ${given}.`)
  return (usual) => `${before ?? given ?? usual}/${name}`
}
