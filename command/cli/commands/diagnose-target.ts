import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import { fetchOwnServices } from "../../admin/team/read.ts"
import { type ServiceScope, getServiceKey } from "../../admin/connect/select-services.ts"
import { parseCommandTarget, parseResourceType } from "../../admin/connect/target.ts"
import { UserError } from "../../../common/user-error.ts"

/**
 * Resolves the arguments of `troupe diagnose` to Services. Returns `{ name }` for one named Service, `{ only }` for a set of
 * Services, or `{}` for all Services.
 * @throws {UserError} if the name or the selector matches no Service.
 */
export async function resolveDiagnoseTarget(
  words: readonly string[],
  options: ClusterOptions & ServiceScope,
): Promise<{ readonly name?: string; readonly only?: ReadonlySet<string> }> {
  const [first = "", ...others] = words
  // As in kubectl, a type may come first and then applies to all names.
  const hasType = others.length > 0 && parseResourceType(first) !== undefined
  const names = (hasType ? others.map((word) => [first, word]) : words.map((word) => [word])).flatMap(
    (target) => parseCommandTarget(target, ["service"]).name ?? [],
  )
  if (names.length === 0 && options.selector === undefined) return {}
  const lists = await withCluster(options, (cluster) =>
    Promise.all((names.length === 0 ? [undefined] : names).map((name) => fetchOwnServices(cluster, name, options))),
  )
  const keys = [...new Set(lists.flat().map(getServiceKey))]
  if (keys[0] === undefined) throw new UserError(`No LoadBalancer Service matches -l ${options.selector}.`)
  return names.length === 1 && keys.length === 1 ? { name: keys[0] } : { only: new Set(keys) }
}
