// What the announcer derives for the API server's address from its own state.
import { hashName, type NodeMeta } from "../../cluster/node-meta.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { Others } from "../../decisions/api-address/offer.ts"
import { canAnnounce, compileRoutes, findTarget } from "../../decisions/api-address/service.ts"
import { type ApiAddress, type ApiInputs, apiKey } from "../../decisions/api-address/settings.ts"
import type { AnnouncerCache } from "../announcer/cache.ts"
import type { SpeakerConfiguration } from "../announcer/configuration.ts"
import type { KnownMembers } from "../announcer/members.ts"
import type { AnnouncerConfig } from "../announcer/wiring.ts"
import type { ApiAddressStatus, ApiFacts, ApiOffer } from "./messages.ts"

interface Inputs {
  readonly config: Pick<AnnouncerConfig, "apiAddress" | "nodeName">
  readonly cache: AnnouncerCache
  readonly configuration: SpeakerConfiguration
  readonly members: KnownMembers
  readonly view: ClusterView | undefined
  readonly apiOffer: ApiOffer | undefined
}

/** While an upgrade changes the address, each speaker counts only those that have its own. */
const getScope = ({ ip }: ApiAddress): number => hashName(ip)

export const toApiMeta = (address: ApiAddress | undefined, own: ApiOffer | undefined): NodeMeta["apiServer"] =>
  address && own && own.offer !== "none" ? { scope: getScope(address), isReady: own.offer === "ready" } : undefined

const listOffers = ({ members, config }: Inputs, address: ApiAddress) =>
  [...members.byName.values()].filter(
    ({ name, nodeMeta }) => name !== config.nodeName && nodeMeta?.apiServer?.scope === getScope(address),
  )

/** True if a speaker has started beside an invalid pool. It then serves the API server's address alone, to let that be mended. */
export const isUnconfigured = ({
  config,
  configuration,
}: {
  readonly config: Pick<Inputs["config"], "apiAddress">
  readonly configuration: Pick<Inputs["configuration"], "snapshot" | "omissions">
}): boolean =>
  config.apiAddress !== undefined && configuration.snapshot === undefined && configuration.omissions === "all"

export function collectApiInputs(state: Inputs): ApiInputs | undefined {
  const { apiAddress, nodeName } = state.config
  const { resources } = state.configuration
  if (apiAddress === undefined || resources === undefined) return undefined
  const offers = listOffers(state, apiAddress)
  const [last, routes] = [state.view?.api?.routes, compileRoutes(apiAddress)(resources)]
  return {
    ip: apiAddress.ip,
    // An invalid advertisement is mended through this address, so the last valid one stays, as it does for a Service.
    routes: routes?.some(({ isInvalid }) => isInvalid) && last?.some(({ isInvalid }) => !isInvalid) ? last : routes,
    servers: new Set([...offers.map(({ name }) => name), ...(toApiMeta(apiAddress, state.apiOffer) ? [nodeName] : [])]),
    unconfigured: new Set(offers.flatMap(({ name, nodeMeta }) => (nodeMeta?.isUnconfigured ? name : []))),
  }
}

export function collectApiFacts(state: Inputs, address: ApiAddress): ApiFacts {
  const target = findTarget(address.ip, state.cache.nodes.get(state.config.nodeName))
  return { kind: "api-facts", target, others: judgeOthers(state, address) }
}

function judgeOthers(state: Inputs, address: ApiAddress): Others {
  const { view } = state
  if (view === undefined || view.speakers === "unknown") return "unknown"
  const able = listOffers(state, address).filter(({ name }) => canAnnounce(view, name))
  return able.some(({ nodeMeta }) => nodeMeta?.apiServer?.isReady) ? "ready" : able.length > 0 ? "doubtful" : "none"
}

export function buildApiStatus({ config, cache, apiOffer }: Inputs): ApiAddressStatus | undefined {
  if (config.apiAddress === undefined || apiOffer === undefined) return undefined
  const { ip, ports, advertisement } = config.apiAddress
  const { kind: _, ...own } = apiOffer
  return omitUndefined({
    ...own,
    ip,
    ports,
    advertisement,
    announced: cache.records.get(apiKey)?.decided[0]?.announcement !== undefined,
    service: cache.byAddress.get(ip).find((key) => key !== apiKey),
  })
}
