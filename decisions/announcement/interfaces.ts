import type { L2Advertisement } from "../../config/snapshot.ts"
import type { Question } from "./candidates.ts"
import { subnetFault } from "./policies.ts"

/** The advertisements without those whose interfaces on this node are in other subnets. */
export const usable = (covering: readonly L2Advertisement[], { ips, policies, view }: Question) =>
  covering.filter((advertisement) => subnetFault(advertisement, view.nodeName, ips, policies) === undefined)

/**
 * The interfaces that announce a Service. An advertisement that names no interfaces means all; otherwise every interface counts
 * that an advertisement names. The election does not ask for interfaces.
 */
export function interfacesOf(covering: readonly Pick<L2Advertisement, "interfaces">[]): "all" | readonly string[] {
  const names = new Set<string>()
  for (const { interfaces } of covering) {
    if (interfaces === "all") return "all"
    for (const name of interfaces) names.add(name)
  }
  return [...names].sort()
}

/** While the interfaces are not known, the thread decides: it answers on none that is not there. */
export const noneExists = (wanted: readonly string[], existing: ReadonlySet<string> | undefined): boolean =>
  existing !== undefined && !wanted.some((name) => existing.has(name))
