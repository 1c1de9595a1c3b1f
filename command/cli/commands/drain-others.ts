import type { DrainedService, DrainStatus } from "../../../actors/announcer/drain-messages.ts"
import { UserError } from "../../../common/user-error.ts"
import { formatList } from "../../../diagnosis/text.ts"
import type { Daemon } from "../../admin/connect/daemons.ts"
import { requestDrain } from "../../admin/connect/debug-client.ts"
import { readSpeakerStatuses } from "../../admin/status/read.ts"
import { findObstacle, isAnnouncing } from "../../admin/status/successors.ts"

const batchSize = 8

/** Reads the drain status of other speakers, until one announces each of the `wanted`. A speaker that fails is left out. */
export async function askOthers(
  others: readonly Daemon[],
  wanted: readonly DrainedService[],
): Promise<readonly DrainStatus[]> {
  const next = new Set(wanted.map(({ to }) => to))
  const isNext = ({ name }: Daemon) => Number(next.has(name))
  const queue = others.toSorted((a, b) => isNext(b) - isNext(a))
  const statuses: DrainStatus[] = []
  while (queue.length > 0 && !wanted.every((one) => statuses.some((status) => isAnnouncing(status, one)))) {
    const requests = queue.splice(0, batchSize).map(({ at }) => requestDrain(at, "status", false))
    for (const result of await Promise.allSettled(requests))
      if (result.status === "fulfilled") statuses.push(result.value)
  }
  return statuses
}

/**
 * Checks that each Service of a node has another node that announces it, or can.
 * @throws {UserError} that names the Services which a drain would take down.
 */
export async function requireSuccessors(status: DrainStatus, others: readonly Daemon[]): Promise<void> {
  const announced = status.services.filter(({ state }) => state === "announced" && !status.ineligibleReason)
  const isRouted = (one: DrainedService) => one.routed?.length && !one.isOnlyCandidate
  const successors = others.filter(({ name }) => announced.some(({ to }) => to === name))
  const [peers, { answers }] = await Promise.all([
    askOthers(others, announced.filter(isRouted)),
    readSpeakerStatuses(successors, () => ({ services: "none" })),
  ])

  function explain(one: DrainedService): string | undefined {
    if (one.isOnlyCandidate)
      return `No other node can announce these Services by ${one.protocol === "bgp" ? "BGP" : "layer 2"}`
    if (one.to !== undefined) {
      const next = answers.find(({ daemon }) => daemon.name === one.to)?.status
      const obstacle = next === undefined ? "does not respond" : findObstacle(next, status.node, one)
      return obstacle && `The next node for these Services, ${one.to}, ${obstacle}`
    }
    if (!isRouted(one) || peers.some((peer) => isAnnouncing(peer, one))) return undefined
    return `No other ${peers.length < others.length ? "speaker that responds" : "node"} has a BGP session for these Services`
  }

  const lines = [...Map.groupBy(announced, explain)].flatMap(([reason, group]) =>
    reason === undefined
      ? []
      : `${reason}:\n  ${formatList(
          group.map(({ service }) => service),
          3,
        )}`,
  )
  if (lines.length > 0) throw new UserError([...lines, "Nothing was changed. Use --force to drain anyway."].join("\n"))
}
