import { compileConfiguration } from "../../config/compile.ts"
import type { IPAddressPoolSpec } from "../../config/objects.ts"
import type { Pool } from "../../config/snapshot.ts"
import { nothing, poolNamed } from "./configuration.ts"

/** Addresses only, or a whole spec. */
export type PoolSpecs = Readonly<Record<string, readonly string[] | MarkedSpec>>

/** `marks` are the pool's annotations, without Troupe's prefix. */
type MarkedSpec = IPAddressPoolSpec & { readonly marks?: Readonly<Record<string, string>> }

const isList = (spec: readonly string[] | IPAddressPoolSpec): spec is readonly string[] => Array.isArray(spec)

export const poolResourcesOf = (specs: PoolSpecs) =>
  Object.entries(specs).map(([name, given]) => {
    const { marks, ...spec }: MarkedSpec = isList(given) ? { addresses: given } : given
    const annotations = Object.entries(marks ?? {}).map(([key, value]) => [`troupe.dev/${key}`, value] as const)
    return { ...poolNamed(name, spec), ...(marks && { annotations: Object.fromEntries(annotations) }) }
  })

/** Compiles the specs, and returns the pools by name. */
export function poolsOf(specs: PoolSpecs): ReadonlyMap<string, Pool> {
  const result = compileConfiguration({ ...nothing, pools: poolResourcesOf(specs) })
  if (!result.ok) throw new Error(result.error.map(({ text }) => text).join("; "))
  return result.value.pools
}
