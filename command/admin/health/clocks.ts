import type { ClusterState } from "./cluster-state.ts"
import type { DaemonClocks } from "./pods.ts"

export const collectClocks = ({ histories = [], statuses = [], polled }: Partial<ClusterState>): DaemonClocks =>
  new Map([
    ...histories.map(({ name, nowMs }) => [name, nowMs] as const),
    ...(polled?.statuses ?? statuses).flatMap(({ node, nowMs }) =>
      nowMs === undefined ? [] : [[node, nowMs] as const],
    ),
  ])
