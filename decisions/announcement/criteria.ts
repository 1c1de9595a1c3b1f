import type { LocalEndpoints } from "./endpoints.ts"
import { describeUnfit, type LastResortReason, rows as reasons } from "./fitness.ts"
import type { RingSupport } from "./ring-rules.ts"

/** What the layer 2 election knows about a node. Only a row of `criteria` can add a field. */
export interface Standing {
  readonly node: string
  /**
   * The number of Services whose traffic this candidate node would drop if elected. Absent means 0.
   * They have `externalTrafficPolicy: Local` and no endpoint on that node.
   */
  readonly unserved?: number
  /** The number of Services with `externalTrafficPolicy: Local` that have only terminating endpoints on the node. Absent means 0. */
  readonly terminating?: number
  /** The same number, where it does not count against the node. */
  readonly lingering?: number
  readonly lastResort?: LastResortReason
  /** The node's rank under `spread`. 0 is best. */
  readonly place?: number
  /** The node's preference score: the sum of its preference weights in the L2Advertisements that select it. */
  readonly score: number
}

/** The inputs of the criteria that Troupe adds to MetalLB's election. They take precedence over MetalLB's own. */
export interface ElectionPrecedence extends RingSupport {
  readonly local?: LocalEndpoints | undefined
  /** True if the address leaves a node whose Pods still serve, but terminate. */
  readonly leavesEarly?: boolean | undefined
  readonly getLastResort?: (node: string) => LastResortReason | undefined
  readonly spread?: readonly string[]
}

type StandingField = Exclude<keyof Standing, "node">

interface Criterion<Field extends StandingField> {
  readonly field: Field
  readonly read: (node: string, inputs: ElectionPrecedence, score: number) => Standing[Field] | undefined
  /** The lower cost wins. */
  readonly cost: (standing: Standing) => number
  /** The text for `troupe explain`, or false if there is nothing to say. */
  readonly describe: (standing: Standing) => string | false
  /**
   * Whether `spread` keeps addresses off the nodes that cost more. Changing this for a row moves addresses in an upgrade.
   * - `always`: the criterion is configuration, so it also decides where an address is when all nodes are well.
   * - `for-now`: the criterion passes. Only the node's own addresses move, and they return.
   * - `never`: `spread` ignores it. The election still applies it.
   */
  readonly inSpread: "always" | "for-now" | "never"
}

const lastResort = {
  field: "lastResort",
  read: (node: string, { getLastResort }: ElectionPrecedence) => getLastResort?.(node),
} as const

const getSeverity = (reason: LastResortReason | undefined) => reason && reasons[reason].severity

/** The criteria of the layer 2 election. The first in which two nodes differ decides. If none does, their digests decide. */
const criteria: readonly { [Field in StandingField]: Criterion<Field> }[StandingField][] = [
  // Without an interface, a node serves nobody. Other last-resort nodes may well serve more than a node without an endpoint.
  {
    ...lastResort,
    cost: ({ lastResort }) => Number(getSeverity(lastResort) === "mute"),
    // The other row of this field gives the reason.
    describe: () => false,
    inSpread: "never",
  },
  // With `externalTrafficPolicy: Local`, a node without an endpoint drops the traffic.
  {
    field: "unserved",
    read: (node, { local }) => local && omitZero(local.services - (local.byNode.get(node)?.serving ?? 0)),
    cost: ({ unserved = 0 }) => unserved,
    describe: ({ unserved }) =>
      unserved !== undefined &&
      (unserved === 1
        ? "one Service that uses this address has no endpoint on the node"
        : `${unserved} Services that use this address have no endpoint on the node`),
    inSpread: "never",
  },
  // A terminating Pod is about to stop serving. But unless its connections follow, a move would break them.
  {
    field: "terminating",
    read: (node, { local, leavesEarly }) => (leavesEarly ? countTerminating(node, local) : undefined),
    cost: ({ terminating = 0 }) => terminating,
    describe: ({ terminating }) => terminating !== undefined && "a Service has only terminating endpoints on the node",
    inSpread: "never",
  },
  {
    field: "lingering",
    read: (node, { local, leavesEarly }) => (leavesEarly ? undefined : countTerminating(node, local)),
    cost: () => 0,
    describe: ({ lingering }) =>
      lingering !== undefined &&
      "terminating endpoints count as ready, because no connection draining would follow a move",
    inSpread: "never",
  },
  {
    ...lastResort,
    cost: ({ lastResort }) => Number(lastResort !== undefined) + Number(getSeverity(lastResort) === "failing"),
    describe: ({ lastResort }) => lastResort !== undefined && `last resort because ${describeUnfit(lastResort)}`,
    inSpread: "for-now",
  },
  {
    field: "place",
    read: (node, { spread }) => (spread?.includes(node) === true ? spread.indexOf(node) : undefined),
    cost: ({ place = Number.MAX_SAFE_INTEGER }) => place,
    describe: ({ place }) => place !== undefined && `place ${place + 1}`,
    inSpread: "never",
  },
  {
    field: "score",
    read: (_node, _inputs, score) => score,
    cost: ({ score }) => -score,
    describe: ({ score }) => `score ${score}`,
    inSpread: "always",
  },
]

const omitZero = (count: number): number | undefined => (count === 0 ? undefined : count)

function countTerminating(node: string, local: LocalEndpoints | undefined): number | undefined {
  const counts = local?.byNode.get(node)
  return counts && omitZero(counts.serving - counts.ready)
}

/** Reads a node's criteria. In a mixed ring, only the score counts. */
export function readStanding(node: string, score: number, inputs: ElectionPrecedence, rows = criteria): Standing {
  const standing: Standing & Record<string, unknown> = { node, score }
  if (inputs.isMixedRing) return standing
  for (const { field, read } of rows) {
    const value = read(node, inputs, score)
    if (value !== undefined) standing[field as string] = value
  }
  return standing
}

/** The better node sorts first. */
export function compareStandings(a: Standing, b: Standing, rows = criteria): number {
  for (const { cost } of rows) {
    const difference = cost(a) - cost(b)
    if (difference !== 0) return difference
  }
  return 0
}

/** Returns the criteria in which the nodes differ. As a rule there are none, which makes sorting cheap. */
export function listDecisive(standings: readonly Standing[]): typeof criteria {
  const [first] = standings
  if (first === undefined) return []
  return criteria.filter(({ cost }) => {
    const firstCost = cost(first)
    return standings.some((standing) => cost(standing) !== firstCost)
  })
}

/** Lists what counts for or against a node, weightiest first. */
export const describeStanding = (standing: Standing): readonly string[] =>
  criteria.flatMap(({ describe }) => describe(standing) || [])

/** Returns the best of `nodes` by the criteria whose `inSpread` is one of `uses`. */
export function selectForSpread(
  nodes: readonly string[],
  getScore: (node: string) => number,
  inputs: ElectionPrecedence,
  uses: readonly Criterion<StandingField>["inSpread"][],
): readonly string[] {
  const rows = criteria.filter(({ inSpread }) => uses.includes(inSpread))
  let best = nodes.map((node) => readStanding(node, getScore(node), inputs, rows))
  for (const { cost } of rows) {
    const minCost = Math.min(...best.map(cost))
    best = best.filter((standing) => cost(standing) === minCost)
  }
  return best.map(({ node }) => node)
}
