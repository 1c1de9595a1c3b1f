/*
 * Whether a speaker is ready. A rolling update stops the next speaker only then, so a speaker that is not ready keeps the old
 * ones running.
 */

/** What is known about a speaker at one readiness probe. */
export interface ReadinessFacts {
  /** True once the speaker has been ready. It then stays ready, unless it lacks NET_RAW. */
  readonly wasReady: boolean
  /** True if the speaker has started together with its node, and so replaces no running speaker. */
  readonly isBootStart: boolean
  readonly lacksNetRaw: boolean
  /** Set if an L2Advertisement selects the node. It is `starting` until the layer 2 thread has reported. */
  readonly layer2Duty: "starting" | "selected" | undefined
  readonly isSynced: boolean
  /** `partial` if the speaker has never had a valid configuration, but runs one without its broken BGP resources. */
  readonly configuration: "loaded" | "partial" | "none"
  /** Also true if gossip is off. */
  readonly hasJoined: boolean
  /** Why the speaker has not joined, if that is known. */
  readonly gossipProblem: string | undefined
  /** The addresses or interfaces of the peers whose sessions the speaker takes from frr-k8s, or `closing` while FRR still has them. */
  readonly inherited: readonly string[] | "closing"
  /** True while FRR runs no configuration of this speaker. */
  readonly awaitsFrr: boolean
  readonly frrProblem: string | undefined
  readonly usesFrrK8s: boolean
  /** The names of the peers that lack some of the node's routes. Undefined while the node's peers are not known. */
  readonly awaitedPeers: readonly string[] | undefined
  readonly sessions: readonly { readonly name: string; readonly address: string; readonly state: string }[]
  /** How long the speaker has waited for the routers. */
  readonly waitedMs: number
}

/** A reason why a speaker is not ready. */
export interface Wait {
  readonly reason: string
  readonly applies: (facts: ReadinessFacts) => boolean
  readonly describe: (facts: ReadinessFacts) => string
  /** What this wait does to `waitedMs`. Without this field, that time goes on if it has begun. */
  readonly clock?: "reset" | "start"
}

/** After this time, the speaker is ready even without BGP sessions, so an unreachable router cannot block a rolling update. */
const maxWaitMs = 30_000

const noNetRaw: Wait = {
  reason: "no-net-raw",
  applies: ({ lacksNetRaw, layer2Duty }) => lacksNetRaw && layer2Duty !== undefined,
  describe: () =>
    "an L2Advertisement selects this node, but the speaker lacks the capability NET_RAW, so it cannot answer ARP or NDP",
}

/** The waits of a speaker that has never been ready. The first that applies is reported. */
const firstWaits: readonly Wait[] = [
  noNetRaw,
  {
    reason: "initial-sync",
    applies: ({ isSynced }) => !isSynced,
    describe: () => "waiting for the initial sync with the API server",
  },
  {
    // The old speakers keep running with the last valid configuration. After a boot there is none to keep, and the next
    // update would replace all unready speakers at once.
    reason: "invalid-configuration",
    applies: ({ configuration, isBootStart }) =>
      configuration === "none" || (configuration === "partial" && !isBootStart),
    describe: () => "the configuration is invalid, and this speaker has never loaded a valid one",
  },
  {
    // The next speaker must not stop before this one can take over its addresses.
    reason: "gossip",
    applies: ({ hasJoined }) => !hasJoined,
    describe: ({ gossipProblem }) => gossipProblem ?? "the speaker has not joined the gossip cluster yet",
  },
  {
    reason: "layer2-thread",
    applies: ({ layer2Duty }) => layer2Duty === "starting",
    describe: () => "waiting for the layer 2 thread",
  },
  {
    reason: "hand-over",
    applies: ({ inherited }) => inherited === "closing",
    describe: () => "waiting for frr-k8s to close its BGP sessions",
  },
  {
    // This has no limit: the sessions worked a moment ago, and the next speaker would lose its own in the same way.
    reason: "inherited-sessions",
    applies: (facts) => listMissingPeers(facts).length > 0 && !isAllUp(facts),
    describe: (facts) =>
      `waiting for the BGP sessions that frr-k8s had: ${listMissingPeers(facts).join(", ")}. To go on without them, delete this node's FRRConfiguration and then this Pod`,
  },
  {
    reason: "frr-not-loaded",
    applies: ({ awaitsFrr, isBootStart }) => awaitsFrr && !isBootStart,
    describe: describeFrrWait,
    clock: "reset",
  },
  {
    // The limit is for the router. On a slow node, the BGP thread alone can take longer to load.
    reason: "bgp-backend",
    applies: ({ sessions, awaitedPeers = [] }) => sessions.length === 0 && awaitedPeers.length > 0,
    describe: () => "waiting for the BGP backend to start",
    clock: "reset",
  },
  {
    // A rolling update must never leave the router without routes.
    reason: "routers",
    applies: ({ awaitedPeers, waitedMs }) => awaitedPeers?.length !== 0 && waitedMs < maxWaitMs,
    describe: ({ awaitedPeers }) =>
      awaitedPeers === undefined
        ? "the state of the BGP sessions is not known yet"
        : `waiting up to ${maxWaitMs / 1000} s for these BGP peers to get this node's routes: ${awaitedPeers.join(", ")}`,
    clock: "start",
  },
]

/** Returns the reason to wait, or undefined if the speaker is ready. */
export const decideReadiness = (facts: ReadinessFacts): Wait | undefined =>
  (facts.wasReady ? [noNetRaw] : firstWaits).find(({ applies }) => applies(facts))

const listServed = ({ sessions, awaitedPeers }: ReadinessFacts) =>
  sessions.filter(({ name }) => awaitedPeers?.includes(name) === false)

function listMissingPeers(facts: ReadinessFacts): readonly string[] {
  if (facts.inherited === "closing") return []
  const served = new Set(listServed(facts).map(({ address }) => address))
  return facts.inherited.filter((peer) => !served.has(peer))
}

/** A mended BGPPeer may have another address. An unresolved one is not awaited, but it is not up either. */
const isAllUp = ({ awaitedPeers, sessions }: ReadinessFacts): boolean =>
  awaitedPeers?.length === 0 && sessions.length > 0 && sessions.every(({ state }) => state === "established")

function describeFrrWait({ frrProblem, usesFrrK8s }: ReadinessFacts): string {
  if (frrProblem !== undefined) return `FRR has never loaded a configuration of this speaker: ${frrProblem}`
  return `waiting for FRR to load the configuration${usesFrrK8s ? ", which needs a Pod of frr-k8s on this node" : ""}`
}
