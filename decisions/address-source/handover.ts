import type { SourceRequest } from "../../config/address-source/exchange.ts"
import { electSourceNode } from "./election.ts"
import type { SourceInput, Turn } from "./input.ts"

/** How long an elected speaker may take to report. */
const reportWaitMs = 60_000
const maxTurnMs = 300_000

/**
 * Passes the job on while the elected speaker gets no answer. Nobody can tell whether the server is down or only this node
 * cannot reach it, so the nodes take turns, which grow longer. The first that succeeds keeps the job.
 *
 * For example, node a reports a failure at 0 s, and node b at 10 s. Each was in its first turn, which ends at once. Node a reports
 * again at 20 s. The failure has now lasted 20 s, so a keeps the job for another 20 s. A node that does not report loses the job
 * after a minute, or after as long as the failure had lasted, up to five minutes.
 */
export function planHandover(
  { report, nodes, lastRequest, timers, nowMs }: SourceInput,
  request: SourceRequest,
  isOverdue: boolean,
): { readonly failedNodes: readonly string[]; readonly turn?: Turn } {
  const names = new Set(nodes.map(({ name }) => name))
  const failedNodes = (lastRequest?.failedNodes ?? []).filter((name) => names.has(name))
  const { node, leases = [], interfaceError, prefixProblem } = report ?? {}
  const isFirstTurn = node !== undefined && !failedNodes.includes(node)
  const lacksLeases = leases.length > 0 && leases.every(({ problem }) => problem)
  // A network without IPv6 must not keep the leases on the move.
  const lacksRouter =
    prefixProblem === "silent" && (request.dhcp === undefined || report?.router !== undefined || isFirstTurn)
  const isFailing = report === undefined || isOverdue || interfaceError !== undefined || lacksLeases || lacksRouter
  if (!isFailing) return { failedNodes }

  const failingSinceMs = timers.turn?.failingSinceMs ?? nowMs
  const lengthMs = Math.min(maxTurnMs, nowMs - failingSinceMs)
  // A turn starts with the wait for the elected speaker's report. Until that arrives, `node` is its predecessor.
  const waitingTurn = { node, failingSinceMs, endMs: nowMs + Math.max(reportWaitMs, lengthMs), hasReport: false }
  const reportedTurn = { node, failingSinceMs, endMs: nowMs + (isFirstTurn ? 0 : lengthMs), hasReport: true }
  const isNewReporter = node !== undefined && node !== timers.turn?.node
  const turn = isNewReporter ? reportedTurn : (timers.turn ?? waitingTurn)
  if (nowMs < turn.endMs) return { failedNodes, turn }

  // Without a report, only the election tells whose turn it was.
  const failed = turn.hasReport ? node : electSourceNode({ ...request, failedNodes }, nodes, "all")
  return { failedNodes: failedNodes.filter((name) => name !== failed).concat(failed ?? []), turn: waitingTurn }
}
