// Whether a node offers its own API server for the address. Each node decides that for itself, and tells the others. So all
// elect alike, and the address stays where it is while no server is ready.

/** What a question for /readyz has shown. `unsure` is an answer that says nothing about the server's health. */
export type Answer = "ready" | "unready" | "unsure" | "refused"

/** A `doubtful` node still counts in the election, but no other gives way to it. */
export type Offer = "ready" | "doubtful" | "none"

/** The best offer of the other nodes that could announce. */
export type Others = Offer | "unknown"

/** The question is asked once in each round. Time is counted in rounds, so that a pause of the speaker counts as one. */
export const roundMs = 500
/** etcd elects a leader in one to two seconds. */
export const failedRounds = 6
/** The others must show their doubts before the announcer's `failedRounds` end, or a fault of all would move the address. */
const doubtRounds = 3
/** When etcd is back, the servers recover within this time of each other. */
const leadRounds = 4
/** A server that has failed must stay ready for this long before it draws the clients back. */
const provenRounds = 10

export interface ServerState {
  /** Undefined until the first answer, or until none has come for `failedRounds`. */
  readonly offer: Offer | undefined
  /** True from an HTTP answer until a refusal. A worker has no server, and its firewall may drop the question. */
  readonly listens: boolean
  /** The rounds since the last answer `ready`. */
  readonly missed: number
  /** For how many rounds it has been ready. */
  readonly ready: number
  /** For how many rounds another node's has. */
  readonly othersReady: number
}

export const initialServerState: ServerState = { offer: undefined, listens: false, missed: 0, ready: 0, othersReady: 0 }

/** Returns the state of a server that listens, from what was last told about it. */
export const resumeServerState = (offer: Offer, isFailed: boolean): ServerState => ({
  ...initialServerState,
  offer,
  listens: true,
  missed: isFailed ? failedRounds : offer === "doubtful" ? doubtRounds : 0,
})

export function recordAnswer(before: ServerState, answer: Answer, others: Others): ServerState {
  if (answer === "refused") return { ...before, offer: "none", listens: false, missed: failedRounds, ready: 0 }
  const isReady = answer === "ready" || (answer === "unsure" && (before.offer ?? "ready") === "ready")
  if (isReady) return judge({ ...before, offer: before.offer ?? "ready", listens: true, missed: 0 }, others)
  // A server that has lost etcd says so only after two seconds. So one such answer brings it to the edge of doubt.
  const missed = (before.offer ?? "none") === "none" ? failedRounds : Math.max(before.missed, doubtRounds - 1)
  return judge({ ...before, offer: before.offer ?? "none", listens: true, missed, ready: 0 }, others)
}

export function countRound(before: ServerState, others: Others): ServerState {
  const missed = before.missed + 1
  const ready = missed < doubtRounds ? before.ready + 1 : 0
  return judge({ ...before, missed, ready, othersReady: others === "ready" ? before.othersReady + 1 : 0 }, others)
}

const judge = (state: ServerState, others: Others): ServerState => ({ ...state, offer: decideOffer(state, others) })

function decideOffer(state: ServerState, others: Others): Offer | undefined {
  const { offer, listens } = state
  if (!listens) return hasFailed(state) ? "none" : offer
  if (offer === "none") {
    if (isReady(state) && (state.ready >= provenRounds || others !== "ready")) return "ready"
    // An answer that names the fault is better than none.
    return others === "none" ? "doubtful" : "none"
  }
  if (isReady(state)) return "ready"
  return hasFailed(state) && others === "ready" && state.othersReady >= leadRounds ? "none" : "doubtful"
}

const isReady = ({ missed }: ServerState): boolean => missed < doubtRounds
export const hasFailed = ({ missed }: ServerState): boolean => missed >= failedRounds

/** 401, 403 and 429 are about the asker. A missing status is a connection that has failed. */
export const toAnswer = (status: number | undefined): Answer =>
  status === undefined ? "refused" : status < 300 ? "ready" : [401, 403, 429].includes(status) ? "unsure" : "unready"
