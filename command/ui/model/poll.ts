import { setTimeout } from "node:timers/promises"
import type { FoundDaemons } from "../../admin/connect/daemons.ts"
import type { ClusterState } from "../../admin/health/cluster-state.ts"
import { checkWebhook, readRefusedWrites, readWorkloads } from "../../admin/health/read.ts"
import { readRivalSigns } from "../../admin/health/rivals.ts"
import { assessLeader, fetchHistories } from "../../admin/history.ts"
import type { ObjectSet } from "../../admin/manifests/objects.ts"
import { readMetallbReports } from "../../admin/metallb/read.ts"
import { readSpeakerStatuses } from "../../admin/status/read.ts"
import { omitUndefined } from "../../../common/omit-undefined.ts"
import { UserError } from "../../../common/user-error.ts"
import { flappingWindowMs } from "../../../diagnosis/flapping.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"

/** The part of the installation's health that no watch delivers. */
export type PolledHealth = Pick<
  ClusterState,
  "polled" | "workloads" | "rivalSigns" | "findings" | "hasController" | "leader" | "histories" | "metallbReports"
>

/** Stands for the first result until it comes, so that the verdict is not "No problems found" meanwhile. */
export const unpolledHealth: PolledHealth = {
  findings: [{ kind: "unchecked", result: "unknown", message: "the speakers have not been asked yet" }],
}

const minIntervalMs = 10_000
/** Each speaker costs two connections through the API server. */
const perSpeakerMs = 1_000
/** While the webhook works, it is tested only in every sixth round, because dry runs appear in audit logs. */
const webhookRounds = 6

/** Asks the daemons and the webhook what `troupe status` asks them, until `signal` aborts. */
export async function pollHealth(
  cluster: ApiClient,
  installNamespace: string,
  objects: ObjectSet,
  findDaemons: () => Promise<FoundDaemons>,
  onResult: (health: PolledHealth) => void,
  signal: AbortSignal,
): Promise<void> {
  let findings: PolledHealth["findings"] = []
  let rivalSigns: PolledHealth["rivalSigns"] = []
  for (let round = 0; !signal.aborted; round++) {
    const { speaker: speakers = [], controller = [] } = await groupDaemons(findDaemons)

    // A webhook that has failed is tested in each round, so that its recovery shows soon. "Forbidden" is no such failure:
    // the user lacks the permission for the test, and each try would add a refusal to the audit log.
    const hasFailed = findings.some(({ result }) => result !== "forbidden")
    if (hasFailed || round % webhookRounds === 0) findings = await checkWebhook(cluster, installNamespace)
    if (round % webhookRounds === 0) rivalSigns = await readRivalSigns(cluster)

    const [{ answers, silent, isForbidden }, { responses }, workloads, refusals, metallbReports] = await Promise.all([
      readSpeakerStatuses(speakers),
      fetchHistories([...controller, ...speakers], { subjects: [], sinceMs: Date.now() - flappingWindowMs }),
      readWorkloads(cluster, installNamespace),
      readRefusedWrites(cluster, objects.values()),
      readMetallbReports(cluster, [...objects.values()], installNamespace),
    ])

    const polled = { statuses: answers.map(({ status }) => status), silent, isForbidden }
    // If no daemon answers at all, the fault may be this connection's, so nothing is known about the controller.
    const hasController =
      responses.length + answers.length > 0
        ? responses.some(({ history }) => history.component === "controller")
        : undefined
    const histories = responses.map(({ history }) => history)

    if (!signal.aborted)
      onResult(
        omitUndefined({
          polled,
          workloads: [...workloads, ...refusals.events],
          rivalSigns,
          findings: [...findings, ...refusals.findings],
          hasController,
          histories,
          metallbReports,
          leader: assessLeader(controller, responses),
        }),
      )

    const waitMs = Math.max(minIntervalMs, speakers.length * perSpeakerMs)
    await setTimeout(waitMs, undefined, { signal }).catch(() => undefined)
  }
}

/** Returns the daemons by component. If none can be found, the round goes on without them. */
async function groupDaemons(findDaemons: () => Promise<FoundDaemons>) {
  const { daemons } = await findDaemons().catch((thrown: unknown): FoundDaemons => {
    if (thrown instanceof UserError) return { daemons: [], missing: [] }
    throw thrown
  })
  return Object.groupBy(daemons, ({ component }) => component ?? "speaker")
}
