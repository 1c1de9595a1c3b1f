// The changes of `power-cut.test.ts`, and a model of their effect that shares no code with the speaker.
import type { DesiredBgpPeer } from "../../../../actors/session/messages.ts"
import type { BgpMode } from "../../../../config/modes.ts"
import type {
  BGPAdvertisementSpec,
  BGPPeerSpec,
  ConfigResources,
  LabelSelector,
  ParsedResource,
} from "../../../../config/objects.ts"
import { SecretText } from "../../../../config/secret-text.ts"
import type { ConfigurationKind } from "../../../../config/validation-error.ts"
import { prepareReview, type ReviewRequest, reviewAdmission } from "../../../../kubernetes/webhooks/review.ts"
import { ip } from "../../../support/announcer/objects.ts"
import { bgpNamed, communityNamed, l2Named, nothing, peerNamed, poolNamed } from "../../../support/configuration.ts"

export const services = [
  { name: "web", pool: "a", address: ip("192.0.2.10"), labels: {} },
  { name: "shop", pool: "a", address: ip("192.0.2.12"), labels: { private: "" } },
  { name: "mail", pool: "b", address: ip("198.51.100.1"), labels: {} },
  { name: "new", pool: "late", address: ip("203.0.113.1"), labels: {} },
]

const having = (label: string) => [{ matchLabels: { [label]: "" } }]
const peer = (name: string, host: number, spec: Partial<BGPPeerSpec> = {}) =>
  peerNamed(name, { myASN: 64500, peerASN: 64501, peerAddress: `10.0.0.${host}`, ...spec })
const secret = (type: string) => ({ name: "md5", type, password: new SecretText("hush") })

const secured = peer("secured", 253, { passwordSecret: { name: "md5" } })
const watched = peer("watched", 252, { bfdProfile: "fast" })
const profile = { name: "fast", labels: {}, spec: {} }
const aliases = communityNamed("aliases", { communities: [{ name: "no-export", value: "65535:65281" }] })
const tagging = [
  bgpNamed("by-pool", { communities: ["no-export"], ipAddressPools: ["b"] }),
  bgpNamed("by-peer", { communities: ["no-export", "1:2"], ipAddressPools: ["a"], peers: ["secured"] }),
  bgpNamed("by-service", { communities: ["no-export"], serviceSelectors: having("private") }),
  bgpNamed("by-node", { communities: ["no-export", "1:3"], nodeSelectors: having("east") }),
]

export const initial: ConfigResources = {
  ...nothing,
  pools: [poolNamed("a", { addresses: ["192.0.2.0/24"] }), poolNamed("b", { addresses: ["198.51.100.0/24"] })],
  l2Advertisements: [
    l2Named("l2", { preferredNodeSelectors: [{ weight: 1, preference: { matchLabels: { west: "" } } }] }),
  ],
  bgpAdvertisements: [
    bgpNamed("all", { communities: ["1:1"] }),
    // These two contradict each other on a node that gets both labels. The second is also too wide for the pool `late`.
    bgpNamed("east", {
      aggregationLength: 24,
      localPref: 10,
      nodeSelectors: having("east"),
      ipAddressPools: ["a", "b"],
    }),
    bgpNamed("west", { aggregationLength: 24, localPref: 20, nodeSelectors: having("west") }),
    ...tagging.slice(1, 3),
  ],
  peers: [peer("plain", 254), secured],
  communities: [aliases],
  bfdProfiles: [profile],
  passwordSecrets: [secret("kubernetes.io/basic-auth")],
}

const lists = {
  IPAddressPool: "pools",
  L2Advertisement: "l2Advertisements",
  BGPAdvertisement: "bgpAdvertisements",
  BGPPeer: "peers",
  Community: "communities",
  BFDProfile: "bfdProfiles",
} as const

/** Creates the object, or deletes it if it exists, unless the webhook denies that. */
function toggle(resources: ConfigResources, mode: BgpMode, kind: ConfigurationKind, object: ParsedResource<unknown>) {
  const present: readonly ParsedResource<unknown>[] = resources[lists[kind]] ?? []
  const others = present.filter(({ name }) => name !== object.name)
  const operation = others.length < present.length ? "DELETE" : "CREATE"
  const request = { kind, operation, namespace: "lb", object } as ReviewRequest
  const prepared = prepareReview(request, "lb")
  const { decision } =
    "review" in prepared
      ? prepared.review
      : reviewAdmission(request, Object.fromEntries(prepared.needed.map((list) => [list, resources[list]])), "lb", mode)
  if (decision === "denied") return resources
  return { ...resources, [lists[kind]]: operation === "DELETE" ? others : [...others, object] }
}

/** Makes one random change. `below(n)` draws a number from 0 to n - 1. */
export function change(resources: ConfigResources, mode: BgpMode, below: (count: number) => number): ConfigResources {
  const pick = <T>(...all: readonly T[]) => all[below(all.length)] as T
  const flip = (kind: ConfigurationKind, object: ParsedResource<unknown>) => toggle(resources, mode, kind, object)
  const relabel = () => {
    const [chosen, labels] = [pick(...resources.nodes), pick({}, { east: "" }, { west: "" }, { east: "", west: "" })]
    return { ...resources, nodes: resources.nodes.map((node) => (node === chosen ? { ...node, labels } : node)) }
  }
  const late = poolNamed("late", { addresses: ["203.0.113.0/28"] })
  return pick<() => ConfigResources>(
    () => ({ ...resources, passwordSecrets: pick([], [secret("Opaque")], [secret("kubernetes.io/basic-auth")]) }),
    () => flip("BFDProfile", profile),
    () => flip("Community", aliases),
    () => flip("BGPPeer", pick(secured, watched, watched)),
    () => flip("BGPAdvertisement", pick(...tagging)),
    () => (resources.pools.length === 2 ? flip("IPAddressPool", late) : resources),
    relabel,
    relabel,
  )()
}

const matches = (selectors: readonly LabelSelector[] | undefined, labels: object = {}) =>
  Object.keys(selectors?.[0]?.matchLabels ?? {}).every((label) => label in labels)

const isPeerBroken = ({ passwordSecrets, bfdProfiles }: ConfigResources, spec: BGPPeerSpec) =>
  (spec.passwordSecret !== undefined && passwordSecrets?.[0]?.type !== "kubernetes.io/basic-auth") ||
  (spec.bfdProfile !== undefined && bfdProfiles?.length === 0)

/** Takes all advertisements of one route. */
const isRouteBroken = (resources: ConfigResources, pool: string, specs: readonly BGPAdvertisementSpec[]) =>
  specs.some(({ communities }) => communities?.includes("no-export") && resources.communities.length === 0) ||
  specs.some(({ aggregationLength }) => aggregationLength === 24 && pool === "late") ||
  specs.filter(({ localPref }) => localPref !== undefined).length > 1

function listAdvertisements({ nodes, bgpAdvertisements }: ConfigResources, host: string, pool: string) {
  const labels = nodes.find(({ name }) => name === host)?.labels
  return bgpAdvertisements
    .map(({ spec }) => spec)
    .filter((spec) => matches(spec.nodeSelectors, labels) && (spec.ipAddressPools?.includes(pool) ?? true))
}

export const isBroken = (resources: ConfigResources, host: string): boolean =>
  resources.peers.some(({ spec }) => isPeerBroken(resources, spec)) ||
  resources.pools.some(({ name }) => isRouteBroken(resources, name, listAdvertisements(resources, host, name)))

/** Returns the sessions and routes of a node that need nothing broken, as sorted lines. */
export function expectBgp(resources: ConfigResources, host: string): string[] {
  const pooled = services.filter(({ pool }) => resources.pools.some(({ name }) => name === pool))
  const listRoutes = (to: string) =>
    pooled.flatMap(({ pool, address, labels }) => {
      const selecting = listAdvertisements(resources, host, pool).filter(
        (spec) => matches(spec.serviceSelectors, labels) && (spec.peers?.includes(to) ?? true),
      )
      const byPrefix = Map.groupBy(selecting, (spec) =>
        spec.aggregationLength === 24 ? address.replace(/\d+$/, "0/24") : `${address}/32`,
      )
      return [...byPrefix].flatMap(([prefix, specs]) =>
        (isRouteBroken(resources, pool, specs) ? [] : specs).map(({ localPref = 0, communities = [] }) => ({
          prefixes: [prefix],
          localPref,
          communities: communities.map((text) => (text === "no-export" ? "65535:65281" : text)),
        })),
      )
    })
  return resources.peers
    .filter(({ spec }) => !isPeerBroken(resources, spec))
    .flatMap(({ name, spec }) => [
      formatSession(name, spec.passwordSecret !== undefined),
      ...formatRoutes(name, listRoutes(name)),
    ])
    .sort()
}

export const formatSession = (to: string, hasPassword: boolean) => `${to}${hasPassword ? " with a password" : ""}`

/** Returns one line for each prefix, with the attributes of all its groups. */
export function formatRoutes(to: string, groups: DesiredBgpPeer["routes"]): readonly string[] {
  return [...new Set(groups.flatMap(({ prefixes }) => [...prefixes]))].map((prefix) => {
    const own = groups.filter(({ prefixes }) => prefixes.includes(prefix))
    const communities = [...new Set(own.flatMap((group) => group.communities))].sort()
    return `${to} ${prefix} ${own[0]?.localPref} ${communities.join()}`
  })
}
