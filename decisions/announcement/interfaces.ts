import type { L2Advertisement } from "../../config/snapshot.ts"

/** Returns the sorted union of the advertisements' interfaces, or "all" if one of them names none. */
export function mergeInterfaces(
  advertisements: readonly Pick<L2Advertisement, "interfaces">[],
): "all" | readonly string[] {
  const names = new Set<string>()
  for (const { interfaces } of advertisements) {
    if (interfaces === "all") return "all"
    for (const name of interfaces) names.add(name)
  }
  return [...names].sort()
}

/** Returns true if none of the `wanted` interfaces exists. Returns false while the interfaces are unknown. */
export const areInterfacesMissing = (wanted: readonly string[], existing: ReadonlySet<string> | undefined): boolean =>
  existing !== undefined && !wanted.some((name) => existing.has(name))
