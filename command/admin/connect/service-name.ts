import { UsageError } from "../../../common/user-error.ts"

/**
 * Parses a Service argument of the form `NAME` or `NAMESPACE/NAME`.
 * @throws {UsageError} if the argument is malformed, or its namespace differs from the -n flag.
 */
export function parseServiceName(
  text: string,
  namespaceFlag: string | undefined,
): { readonly toNamespacedName: (defaultNamespace: string) => string } {
  const parts = /^(?:([^/]+)\/)?([^/]+)$/.exec(text)
  if (parts === null) throw new UsageError(`Invalid Service name "${text}". Use NAME, NAMESPACE/NAME or an address.`)
  const [, before, name = ""] = parts
  if (before !== undefined && namespaceFlag !== undefined && before !== namespaceFlag)
    throw new UsageError(`The namespace of ${text} does not match -n ${namespaceFlag}.`)
  return { toNamespacedName: (defaultNamespace) => `${before ?? namespaceFlag ?? defaultNamespace}/${name}` }
}
