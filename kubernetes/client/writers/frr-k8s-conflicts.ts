import type { FrrConfigurationSpec } from "../../../protocols/frr/object.ts"
import { type JsonObject, getObjectAt, asString, asObjectArray } from "../../../common/json.ts"
import { getName } from "../connection/metadata.ts"

/** Returns the names of the other FRRConfigurations whose settings for a router, neighbor or BFD profile differ from `own`. */
export function findFrrConflicts(
  own: FrrConfigurationSpec,
  ownName: string,
  others: readonly JsonObject[],
): readonly string[] {
  const known = collectSettings(own)
  return others
    .map((object) => ({
      name: getName(object),
      subjects: collectSettings(object["spec"]),
    }))
    .filter(({ name }) => name !== ownName)
    .filter(({ subjects }) =>
      [...subjects].some(([subject, settings]) => known.has(subject) && settings !== known.get(subject)),
    )
    .map(({ name }) => name)
    .sort()
}

/**
 * Returns the settings of each router, neighbor and BFD profile in an FRRConfiguration's `spec`, as JSON text.
 * Each key identifies one of them, such as `profile fast`.
 */
function collectSettings(spec: unknown): ReadonlyMap<string, string> {
  const bgp = getObjectAt(spec, "bgp")
  const subjects = new Map<string, string>()
  for (const router of asObjectArray(bgp["routers"])) {
    const vrf = asString(router["vrf"])
    subjects.set(`router ${vrf}`, JSON.stringify([router["asn"], asString(router["id"])]))
    for (const neighbor of asObjectArray(router["neighbors"])) {
      const { address, interface: device, toAdvertise: _, toReceive: __, ...settings } = neighbor
      const name = `neighbor ${vrf} ${asString(address) || asString(device)}`
      subjects.set(name, serializeSettings(settings))
    }
  }
  for (const profile of asObjectArray(bgp["bfdProfiles"]))
    subjects.set(`profile ${asString(profile["name"])}`, serializeSettings(profile))
  return subjects
}

/** Serializes an object independently of its key order. */
const serializeSettings = (object: JsonObject): string =>
  JSON.stringify(
    Object.entries(object)
      .filter(([, value]) => value !== false)
      .toSorted(([a], [b]) => (a < b ? -1 : 1)),
  )
