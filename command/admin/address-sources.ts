import { shell } from "../../common/plain-text.ts"
import { compileSource, type SourceCondition, type SourceObject } from "../../config/address-source/source.ts"
import { sourceLabel } from "../../config/pools.ts"
import type { ParsedService } from "../../config/objects.ts"
import { isWaitingFor } from "../../decisions/address-source/demand.ts"
import { buildPool, readLearned } from "../../decisions/address-source/plan.ts"
import { isEligible } from "../../decisions/allocation/compatibility.ts"
import type { Advice } from "../../diagnosis/advice.ts"
import type { HealthFinding } from "../../diagnosis/health-finding.ts"
import { getObjectAt, type JsonObject } from "../../common/json.ts"
import { parseSourceObject, parseStoredPool } from "../../kubernetes/client/writers/source-store.ts"
import { getObjectId, type ObjectSet, toObjectKey } from "./manifests/objects.ts"
import type { ParsedCluster } from "./manifests/parse-objects.ts"

export const listSources = (objects: Iterable<JsonObject>, installNamespace: string): readonly SourceObject[] =>
  Array.from(objects)
    .filter((object) => object["kind"] === "AddressSource")
    .filter((object) => getObjectId(object, installNamespace).namespace === installNamespace)
    .map(parseSourceObject)

const unserved = {
  type: "Ready",
  status: "Unknown",
  reason: "NotServed",
  message:
    "No controller serves it, so no lease is obtained or renewed. The controller and the speakers need --address-sources.",
}

/** Returns the conditions that are not True. */
export const listSourceProblems = ({ status }: SourceObject): readonly Omit<SourceCondition, "lastTransitionTime">[] =>
  (status.conditions ?? [unserved]).filter((condition) => condition.status !== "True")

const adviceByReason: Readonly<Record<string, readonly Advice[]>> = {
  NotServed: [{ text: "Set the chart value addressSources.enabled=true" }],
  NoOffer: [
    { text: "Check that a DHCP server on this segment has free addresses, and serves unknown MACs" },
    { text: "If the server runs on a node, let another node ask, or use a pool with fixed addresses" },
    {
      text: "If a switch does DHCP snooping and compares MACs, set spec.dhcp.sendFromSlotMac. Port security may then disable the port",
    },
  ],
}

/** The reasons for which a change of the spec may help. */
const editReasons = new Set([
  "Invalid",
  "NoInterface",
  "OfferRefused",
  "MaximumReached",
  "PrefixRefused",
  "RouterSilent",
])

/** Returns a finding for each condition of a source that is not True. `services` are those that wait for an address from it. */
export function checkSources(
  sources: readonly SourceObject[],
  cluster: ParsedCluster,
  namespace: string,
  /** If the daemons have lost their flag, the conditions stay as they were while the leases run out. */
  isOff: boolean,
): HealthFinding[] {
  return sources.flatMap((object) =>
    (isOff ? [unserved] : listSourceProblems(object)).map(({ type, status, reason, message }): HealthFinding => {
      const waiting = type === "Ready" ? [...cluster.services.values()].filter(isWaitingOn(object, cluster)) : []
      return {
        kind: "address-source",
        result: status === "False" || reason === unserved.reason ? "warning" : "unknown",
        message: `AddressSource ${object.name}: ${message.replace(/\.$/, "")}`,
        pool: object.name,
        services: waiting.map(({ key }) => key),
        fix: [
          ...(adviceByReason[reason] ?? []),
          {
            run: shell`kubectl -n ${namespace} ${editReasons.has(reason) ? "edit" : "describe"} addresssource ${object.name}`,
          },
        ],
      }
    }),
  )
}

/** Returns a test for the Services that lack an address which this source could still get. */
function isWaitingOn(object: SourceObject, { configuration }: ParsedCluster): (service: ParsedService) => boolean {
  const source = compileSource(object, configuration.namespaces)
  return (service) => {
    if (service.type !== "LoadBalancer") return false
    if (!source.ok) return service.ingress.length === 0
    const { pool, spec } = source.value
    const needsPrefix = spec.routerPrefix && object.status.prefix === undefined && service.ipFamilies.includes("IPv6")
    if (needsPrefix && service.ingress.length === 0 && isEligible(pool, service)) return true
    return spec.dhcp !== undefined && isWaitingFor(pool, service)
  }
}

/** Says where a Service's addresses come from, and what is wrong with the sources that concern it. */
export function explainSources(
  sources: readonly SourceObject[],
  cluster: ParsedCluster,
  service: ParsedService,
  pools: readonly string[],
): string[] {
  return sources.flatMap((object) => {
    const { name, status } = object
    const isWaiting = isWaitingOn(object, cluster)(service)
    if (!isWaiting && !pools.includes(name)) return []

    const leases = status.leases?.filter(({ address }) => service.ingress.some(({ ip }) => ip === address)) ?? []
    const hasIpv6 = pools.includes(name) && service.ingress.some(({ ip }) => ip.includes(":"))
    return [
      ...(isWaiting ? [`the Service waits for AddressSource ${name}`] : []),
      ...leases.map(
        ({ address, server, mac, hostname = "none", expires = "unknown" }) =>
          `${address} is leased from the DHCP server ${server} (MAC ${mac}, name ${hostname}, until ${expires})`,
      ),
      ...(hasIpv6 && status.prefix
        ? [`the IPv6 address follows the prefix ${status.prefix} of the router ${status.router}`]
        : []),
      ...listSourceProblems(object).map(({ message }) => `AddressSource ${name}: ${message}`),
    ]
  })
}

/** Predicts the pool of a valid AddressSource from what has been learned so far. `note` says what cannot be predicted. */
export function predictPool(
  manifest: JsonObject,
  objects: ObjectSet,
  namespace: string,
): { readonly pool?: JsonObject; readonly note: string } {
  const object = parseSourceObject(manifest)
  const { name } = object
  const existing = objects.get(toObjectKey({ kind: "IPAddressPool", namespace, name }))
  const stored = existing && parseStoredPool(existing)
  if (stored !== undefined && stored.labels[sourceLabel] !== name)
    return {
      note: `AddressSource ${name} has no effect, because an IPAddressPool of this name exists without the label ${sourceLabel}`,
    }

  const note = `AddressSource ${name} gets addresses from the network. This plan knows only those that it has now`
  const source = compileSource(object)
  const built = source.ok ? buildPool(source.value, readLearned(stored) ?? object.status) : undefined
  if (built === undefined) return { note }

  const { spec, ...metadata } = built
  const pool = {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { ...getObjectAt(existing, "metadata"), ...metadata, namespace },
    spec,
  }
  return { pool, note }
}
