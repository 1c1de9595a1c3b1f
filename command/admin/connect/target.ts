import { UsageError } from "../../../common/user-error.ts"

/** The spellings of each resource type. The first is the one that help and completion show. */
export const resourceTypeNames = {
  service: ["services", "service", "svc"],
  pool: ["pools", "pool", "ipaddresspools", "ipaddresspool"],
  source: ["sources", "source", "addresssources", "addresssource"],
  peer: ["peers", "peer", "bgppeers", "bgppeer"],
  node: ["nodes", "node", "no"],
} as const

/** A resource type that a command can take as an argument. */
export type ResourceType = keyof typeof resourceTypeNames

/** The resource that a command's arguments select. Both fields are absent if there are no arguments. */
export interface CommandTarget {
  readonly type?: ResourceType
  /** The resource's NAME, NAMESPACE/NAME or IP address. */
  readonly name?: string
}

/** Parses a resource type or its abbreviation, such as `svc`. Returns undefined if the word is not a resource type. */
export const parseResourceType = (word: string): ResourceType | undefined =>
  (Object.keys(resourceTypeNames) as ResourceType[]).find((type) =>
    resourceTypeNames[type].some((name) => name === word.toLowerCase()),
  )

/**
 * Parses arguments as kubectl does: `NAME`, `TYPE`, `TYPE NAME` or `TYPE/NAME`.
 *
 * @throws {UsageError} if the type is not one of `allowed`, or there is more than one name.
 */
export function parseCommandTarget(words: readonly string[], allowed: readonly ResourceType[]): CommandTarget {
  const [first, second] = words
  if (first === undefined) return {}
  if (words.length > 2) throw new UsageError(`Expected one resource name, but got "${words.join(" ")}".`)
  const [prefix = "", ...rest] = second === undefined ? first.split("/") : [first, second]
  const type = parseResourceType(prefix)
  if (type === undefined && second === undefined) return { name: first }
  if (type === undefined || !allowed.includes(type)) throw unknownTypeError(prefix, allowed)
  return rest.length === 0 ? { type } : { type, name: rest.join("/") }
}

/** Returns the error for a resource type that a command does not take. */
export const unknownTypeError = (word: string, allowed: readonly ResourceType[]): UsageError =>
  new UsageError(
    `Unknown resource type "${word}". Available: ${allowed.map((type) => resourceTypeNames[type][0]).join(", ")}.`,
  )
