import type { FrrConfigurationSpec } from "../../protocols/frr/object.ts"
import { type JsonObject, isObject, listOf, objectAt, textOf } from "./json.ts"

/**
 * Returns the names of FRRConfigurations that conflict with ours: they configure the same router, neighbor or BFD
 * profile differently.
 */
export function findConflictingFrrConfigurations(
  ours: FrrConfigurationSpec,
  ownName: string,
  others: readonly JsonObject[],
): readonly string[] {
  const known = subjectsOf(ours)
  return others
    .map((object) => ({ name: textOf(objectAt(object, "metadata")["name"]), subjects: subjectsOf(object["spec"]) }))
    .filter(({ name }) => name !== ownName)
    .filter(({ subjects }) =>
      [...subjects].some(([subject, settings]) => known.has(subject) && settings !== known.get(subject)),
    )
    .map(({ name }) => name)
    .sort()
}

/** Returns the serialized settings of each router, neighbor and BFD profile. */
function subjectsOf(spec: unknown): ReadonlyMap<string, string> {
  const bgp = objectAt(spec, "bgp")
  const subjects = new Map<string, string>()
  for (const router of listOf(bgp["routers"]).filter(isObject)) {
    const vrf = textOf(router["vrf"])
    subjects.set(`router ${vrf}`, JSON.stringify([router["asn"], textOf(router["id"])]))
    for (const neighbour of listOf(router["neighbors"]).filter(isObject)) {
      const { address, interface: device, toAdvertise: _, toReceive: __, ...settings } = neighbour
      const name = `neighbour ${vrf} ${textOf(address) || textOf(device)}`
      subjects.set(name, textFor(settings))
    }
  }
  for (const profile of listOf(bgp["bfdProfiles"]).filter(isObject))
    subjects.set(`profile ${textOf(profile["name"])}`, textFor(profile))
  return subjects
}

/** Serializes an object independently of its key order. */
const textFor = (object: JsonObject): string =>
  JSON.stringify(
    Object.entries(object)
      .filter(([, value]) => value !== false)
      .toSorted(([a], [b]) => (a < b ? -1 : 1)),
  )
