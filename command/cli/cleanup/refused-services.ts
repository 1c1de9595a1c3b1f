import { additionalAnnotation, splitAddresses } from "../../../config/additional-ips.ts"
import { compileConfiguration, omitSpeakerConfig } from "../../../config/compile.ts"
import type { ClusterOptions } from "../../admin/connect/cluster.ts"
import { scopeCommand } from "../../admin/connect/scope.ts"
import type { ParsedCluster } from "../../admin/manifests/parse-objects.ts"
import { addressConditionType } from "../../../decisions/allocation/condition.ts"
import { findPool } from "../../../decisions/allocation/pool-index.ts"
import { isHostPart, resolveRequest } from "../../../decisions/allocation/renumber.ts"
import {
  getRequestedIps,
  getRequestedPools,
  isPoolRequestMet,
  legacyAnnotationPrefix,
  parseCurrentAddresses,
  poolAnnotation,
  requestsMove,
} from "../../../decisions/allocation/request.ts"

/** Lists the Services from which MetalLB takes the addresses, and what to do about each. Returns lines of text. */
export function listRefusedServices(
  { services, configuration }: ParsedCluster,
  options: ClusterOptions = {},
): readonly string[] {
  const compiled = compileConfiguration(omitSpeakerConfig(configuration))
  const commands: string[] = []
  const split: string[] = []
  const renamed: string[] = []
  const several: string[] = []
  const slipped: string[] = []

  for (const service of services.values()) {
    const { key, namespace, name, annotations, loadBalancerIP } = service
    if (service.type !== "LoadBalancer") continue

    const pools = annotations[poolAnnotation]?.split(",", 2) ?? getRequestedPools(service)
    // A tenant can write anything into these annotations.
    if (pools.length === 2 && pools.every((pool) => /^[a-z0-9.-]{1,253}$/.test(pool)))
      split.push(`  ${key} (${pools.join(", ")})`)

    const { main, additional } = splitAddresses(parseCurrentAddresses(service))
    if (additional.length > 0) several.push(`  ${key} (${additional.join(", ")})`)

    const pool = compiled.ok ? findPool(compiled.value.pools, main) : undefined
    if (pool !== undefined && isPoolRequestMet(service) && !getRequestedPools(service).includes(pool.name))
      renamed.push(`  ${key} (${pool.name})`)

    const isRefused = service.conditions?.[addressConditionType]?.status === "False"
    if (isRefused && main.length > 0 && requestsMove(service)) slipped.push(`  ${key}`)

    if (!compiled.ok || !getRequestedIps(service).some(isHostPart)) continue
    const addresses = resolveRequest(service, compiled.value.pools)
    if (!addresses.ok || addresses.value.some(isHostPart)) continue

    // Before 0.14.9, MetalLB reads only the old prefix.
    const requests = ["metallb.io/loadBalancerIPs", `${legacyAnnotationPrefix}/loadBalancerIPs`]
      .filter((annotation) => annotation in annotations)
      .map((annotation) => `${annotation}=${addresses.value.join()}`)
    const change =
      loadBalancerIP === undefined
        ? `annotate --overwrite service ${name} ${requests.join(" ")}`
        : `patch service ${name} -p '{"spec":{"loadBalancerIP":"${addresses.value.join()}"}}'`
    commands.push(scopeCommand(`  kubectl -n ${namespace} ${change}`, options))
  }

  const section = (title: string, lines: readonly string[]) => (lines.length > 0 ? [title, ...lines, ""] : [])
  return [
    ...section("MetalLB refuses a request for a host part. Request the whole addresses:", commands),
    ...section(
      `MetalLB and Troupe 0.1.0 reallocate a Service with additional addresses. Remove ${additionalAnnotation} from:`,
      several,
    ),
    ...section(
      "MetalLB and Troupe 0.1.0 take the address if a request cannot be met. Correct the request of:",
      slipped,
    ),
    ...section("MetalLB refuses a Service with two pools. Merge the pools of these Services:", split),
    ...section(
      "MetalLB moves a Service whose pool was renamed or split. Request the pool that has its address:",
      renamed,
    ),
  ]
}
