import type { ClusterState } from "./cluster-state.ts"

/**
 * Each daemon's own time when it responded, in Unix milliseconds, by the name of the speaker's node or the controller's Pod.
 * A timestamp is compared only with the clock of the machine that wrote it.
 */
export type DaemonClocks = ReadonlyMap<string, number>

export const collectClocks = ({ histories = [], statuses = [], polled }: Partial<ClusterState>): DaemonClocks =>
  new Map([
    ...histories.map(({ name, nowMs }) => [name, nowMs] as const),
    ...(polled?.statuses ?? statuses).flatMap(({ node, nowMs }) =>
      nowMs === undefined ? [] : [[node, nowMs] as const],
    ),
  ])
