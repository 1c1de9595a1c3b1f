import { asObjectArray, getObjectAt, type JsonObject } from "../../../common/json.ts"
import type { ObjectError } from "../manifests/check-built-in.ts"
import { isService, type ObjectSet } from "../manifests/objects.ts"

// Each dry run sees the unchanged cluster, and so not the node ports that earlier manifests take or release.

const listNodePorts = (service: JsonObject | undefined): readonly unknown[] =>
  asObjectArray(getObjectAt(service, "spec")["ports"]).map(({ nodePort }) => nodePort)

/** Finds the node ports that a manifest adds to the Service `key`, although another one of `objects` has them. */
export function findTakenPorts(key: string, manifest: JsonObject, objects: ObjectSet): readonly ObjectError[] {
  const own = listNodePorts(objects.get(key))
  return listNodePorts(manifest).flatMap((port, i) => {
    if (!port || own.includes(port)) return []
    const [holder] =
      objects.entries().find(([, other]) => isService(other) && listNodePorts(other).includes(port)) ?? []
    const text = `provided port is already allocated, to ${holder}`
    return holder === undefined ? [] : { path: `spec.ports[${i}].nodePort`, text }
  })
}
