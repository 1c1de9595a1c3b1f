import { UserError } from "../../common/user-error.ts"

/** A Service as a person names it: `NAME`, with or without `-n NAMESPACE`, or `NAMESPACE/NAME`. */
export function serviceNamed(text: string, given: string | undefined): (usual: string) => string {
  const parts = /^(?:([^/]+)\/)?([^/]+)$/.exec(text)
  if (parts === null) throw new UserError(`${text}: give a Service as NAME with -n NAMESPACE, or as NAMESPACE/NAME`)
  const [, before, name = ""] = parts
  if (before !== undefined && given !== undefined && before !== given)
    throw new UserError(`${text} with -n ${given}: these are two namespaces`)
  return (usual) => `${before ?? given ?? usual}/${name}`
}
