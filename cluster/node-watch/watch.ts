/**
 * Which other nodes are silent. Each speaker asks the few nodes that come after its own in the order of names. If one
 * does not answer, the speaker asks all of them, so that it can tell a dead node from a cut network.
 *
 * Pure: `actors/node-watch/` asks the questions and holds the clock.
 */
export interface NodeWatch {
  /** The other nodes, beginning with the one after our own. */
  readonly others: readonly string[]
  /** When each node answered last. Silence counts only after a first answer: a firewall may drop our questions. */
  readonly answeredMs: ReadonlyMap<string, number>
  /** Those that did not answer when all were asked, and when that was first so. */
  readonly silentSinceMs: ReadonlyMap<string, number>
  readonly askedAllMs: number
  /** Those that the layer 2 thread hears on the wire. They are asked rarely. */
  readonly heard: ReadonlySet<string>
}

/** Whom to ask next. */
export interface Questions {
  readonly nodes: readonly string[]
  /** All nodes, on several ports, twice, and through other speakers. */
  readonly thorough: boolean
  readonly inMs: number
}

export interface Answers {
  readonly questions: Questions
  readonly answered: ReadonlySet<string>
  readonly askedMs: number
  readonly nowMs: number
}

/** What this speaker says of the other nodes. */
export interface Silence {
  /** By node, for how long. Empty: all answer. */
  readonly silentForMs: ReadonlyMap<string, number>
  /** The nodes that answered at the same time. */
  readonly answered: readonly string[]
}

/** So long an answer is waited for. */
export const answerWithinMs = 250
/** Every node is asked by so many others, so that two of them can agree while one is restarted. */
const watchedNodes = 3
/** Of a large cluster, a cut is seen in so many nodes as well as in all. */
const mostAsked = 32
/** A speaker asks at most four questions a second, whomever it watches: each costs processor time. */
const perNodeMs = 250
/**
 * So often a node is asked that is heard on the wire. Some switches answer ARP and NDP for others, and go on when these are
 * dead.
 */
const heardEveryMs = 5_000
const whileSilentMs = 1_000
/** Rounds follow quickly for as long as an etcd election can delay reports: a late report counts only when it is repeated. */
const newSilence = { forMs: 4_000, pauseMs: 100 }
/** Kubernetes itself has found out by then. */
const longSilentMs = 60_000
const rarelyMs = 15_000
/** Who never answered is asked again after this time. */
const allEveryMs = 60_000
/** A process that was held up for so long has missed answers: it accuses nobody. */
const heldUpMs = 100

export const nobodyKnown: NodeWatch = {
  others: [],
  answeredMs: new Map(),
  silentSinceMs: new Map(),
  askedAllMs: Number.NEGATIVE_INFINITY,
  heard: new Set(),
}

/**
 * `nodes`: all of the cluster that are worth asking. `existing`: all of the cluster. A node that Kubernetes has found dead, and
 * then alive, need not answer again before its silence counts: the network may be cut a second time before anybody asks the node.
 */
export function withNodes(
  watch: NodeWatch,
  self: string,
  nodes: readonly string[],
  existing: ReadonlySet<string>,
): NodeWatch {
  const sorted = nodes.filter((name) => name !== self).toSorted()
  const after = sorted.findIndex((name) => name > self)
  const others = after < 0 ? sorted : [...sorted.slice(after), ...sorted.slice(0, after)]
  const still = new Set(others)
  const kept = (times: ReadonlyMap<string, number>, by: ReadonlySet<string>) =>
    new Map([...times].filter(([name]) => by.has(name)))
  // A new node has to answer once: only then does its silence tell a cut network from a dead node.
  const isNew = others.slice(0, mostAsked).some((name) => !watch.others.includes(name))
  const askedAllMs = isNew ? Number.NEGATIVE_INFINITY : watch.askedAllMs
  return {
    ...watch,
    others,
    askedAllMs,
    answeredMs: kept(watch.answeredMs, existing),
    silentSinceMs: kept(watch.silentSinceMs, still),
  }
}

/** Takes in who is heard on the wire. Who has just fallen silent there is asked at once, and all others with it. */
export function hearWire(
  before: NodeWatch,
  { heard, silent }: { readonly heard: readonly string[]; readonly silent: readonly string[] },
  nowMs: number,
): { readonly watch: NodeWatch; readonly next: Questions } {
  const watch = { ...before, heard: new Set(heard) }
  const fellSilent = silent.some((name) => before.heard.has(name) && before.answeredMs.has(name))
  return { watch, next: fellSilent ? atOnce(watch) : nextQuestions(watch, nowMs) }
}

const atOnce = ({ others }: NodeWatch): Questions => ({ nodes: others.slice(0, mostAsked), thorough: true, inMs: 0 })

export function nextQuestions(watch: NodeWatch, nowMs: number): Questions {
  const { others, answeredMs, silentSinceMs, askedAllMs, heard } = watch
  const all = others.slice(0, mostAsked)
  if (silentSinceMs.size > 0) {
    if (silentSinceMs.values().some((sinceMs) => nowMs - sinceMs < newSilence.forMs))
      return { ...atOnce(watch), inMs: newSilence.pauseMs }
    const recent = [...silentSinceMs.values()].some((sinceMs) => nowMs - sinceMs < longSilentMs)
    return { nodes: all, thorough: true, inMs: recent ? whileSilentMs : rarelyMs }
  }
  const watched = others.slice(0, watchedNodes)
  const soonMs = nowMs + perNodeMs * Math.max(1, watched.length)
  const dueMs = (name: string) =>
    heard.has(name) ? (answeredMs.get(name) ?? Number.POSITIVE_INFINITY) + heardEveryMs : soonMs
  const allDueMs = askedAllMs + allEveryMs
  const atMs = Math.max(soonMs, Math.min(allDueMs, ...watched.map(dueMs)))
  const nodes = atMs >= allDueMs ? all : watched.filter((name) => dueMs(name) <= atMs)
  return { nodes, thorough: false, inMs: atMs - nowMs }
}

/** Takes in what came of the questions. `silence`: to be reported now. */
export function hear(
  before: NodeWatch,
  { questions, answered, askedMs, nowMs }: Answers,
): { readonly watch: NodeWatch; readonly next: Questions; readonly silence?: Silence } {
  const { nodes, thorough } = questions
  const answeredMs = new Map(before.answeredMs)
  for (const node of nodes) if (answered.has(node)) answeredMs.set(node, nowMs)
  const heldUp = nowMs - askedMs > answerWithinMs + heldUpMs
  const silent = nodes.filter((node) => !answered.has(node) && answeredMs.has(node))
  const askedAllMs = nodes.length >= Math.min(before.others.length, mostAsked) ? nowMs : before.askedAllMs
  const watch = { ...before, answeredMs, askedAllMs }
  if (!thorough || heldUp) {
    // Only a thorough round that ended in time is reported. If a node is newly silent, the speaker begins such a round at once.
    const isNews = silent.some((node) => !before.silentSinceMs.has(node))
    return { watch, next: isNews ? atOnce(watch) : nextQuestions(watch, nowMs) }
  }
  const silentSinceMs = new Map(silent.map((node) => [node, before.silentSinceMs.get(node) ?? askedMs]))
  const after = { ...watch, silentSinceMs }
  const next = nextQuestions(after, nowMs)
  if (silent.length === 0 && before.silentSinceMs.size === 0) return { watch: after, next }
  const silentForMs = new Map([...silentSinceMs].map(([node, sinceMs]) => [node, nowMs - sinceMs]))
  return { watch: after, next, silence: { silentForMs, answered: nodes.filter((node) => answered.has(node)) } }
}
