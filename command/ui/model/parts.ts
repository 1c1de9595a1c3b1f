import type { ServiceModel } from "./view-model.ts"

/** Returns a Service once for each group of its addresses that has its own announcers. */
export function splitService(service: ServiceModel): readonly ServiceModel[] {
  const { parts, problem: _problem, fault: _fault, ...common } = service
  // A problem of one part, and the fault that follows from it, leave the others alone.
  const isPartial = parts?.some(({ hasProblem }) => hasProblem)
  return parts?.map((part) => ({ ...(isPartial && !part.hasProblem ? common : service), ...part })) ?? [service]
}

/** Joins the models of a Service's main addresses and of its additional ones. */
export function joinParts([main, ...others]: readonly [ServiceModel, ...ServiceModel[]]): ServiceModel {
  if (others.length === 0) return main
  const all = [main, ...others]
  const collect = (field: "addresses" | "layer2" | "bgp" | "routers") => [
    ...new Set(all.flatMap((part) => part[field] ?? [])),
  ]
  const broken = all.find(({ problem }) => problem !== undefined)
  return {
    ...Object.assign({}, ...others, main),
    addresses: collect("addresses"),
    layer2: collect("layer2"),
    bgp: collect("bgp").sort(),
    ...(all.some(({ routers }) => routers) && { routers: collect("routers").sort() }),
    ...(broken && { problem: `${broken.addresses.join(", ")}: ${broken.problem}` }),
    parts: all.map(({ addresses, layer2, bgp, routers, problem }) => ({
      addresses,
      layer2,
      bgp,
      ...(routers && { routers }),
      ...(problem !== undefined && { hasProblem: true }),
    })),
  }
}
