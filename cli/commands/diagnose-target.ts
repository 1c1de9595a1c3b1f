import { type ClusterOptions, withCluster } from "../../admin/connect/cluster.ts"
import { fetchServices, type ServiceScope, getServiceKey } from "../../admin/connect/select-services.ts"
import { parseCommandTarget } from "../../admin/connect/target.ts"
import { UserError } from "../../common/user-error.ts"

/**
 * Resolves the arguments of `troupe diagnose` to Services. Returns `{ name }` for one named Service, `{ only }` for a set of
 * Services, or `{}` for all Services.
 * @throws {UserError} if the name or the selector matches no Service.
 */
export async function resolveDiagnoseTarget(
  words: readonly string[],
  options: ClusterOptions & ServiceScope,
): Promise<{ readonly name?: string; readonly only?: ReadonlySet<string> }> {
  const { name } = parseCommandTarget(words, ["service"])
  if (name === undefined && options.selector === undefined) return {}
  const keys = (await withCluster(options, (cluster) => fetchServices(cluster, name, options))).map(getServiceKey)
  if (keys[0] === undefined) throw new UserError(`No LoadBalancer Service matches -l ${options.selector}.`)
  return name !== undefined && keys.length === 1 ? { name: keys[0] } : { only: new Set(keys) }
}
