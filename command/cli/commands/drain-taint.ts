import { drainTaint } from "../../../decisions/announcement/fitness.ts"
import type { ApiClient } from "../../../kubernetes/client/connection/api-client.ts"
import { asObjectArray } from "../../../common/json.ts"
import { UserError } from "../../../common/user-error.ts"
import { mergePatch, requestObject } from "../../../kubernetes/client/connection/requests.ts"
import { nodeCollection } from "../../../kubernetes/client/connection/collections.ts"

const tries = 5

/**
 * Adds or removes the drain taint, and keeps other taints.
 * @throws {UserError} if the Node cannot be read or patched.
 */
export async function setDrainTaint(
  cluster: Pick<ApiClient, "request">,
  node: string,
  isDrained: boolean,
): Promise<void> {
  for (let left = tries; ; left--) {
    const read = await requestObject(cluster, nodeCollection, { verb: "get", name: node })
    if (!read.ok) throw new UserError(`cannot read Node ${node}: ${read.error.message}`)

    const others = asObjectArray(read.value.spec?.taints).filter(({ key }) => key !== drainTaint)
    const { resourceVersion } = read.value.metadata ?? {}
    const written = await requestObject(cluster, nodeCollection, {
      verb: "patch",
      name: node,
      contentType: mergePatch,
      body: {
        // With the resourceVersion, the patch fails instead of overwriting a concurrent change.
        metadata: { resourceVersion },
        spec: { taints: isDrained ? [...others, { key: drainTaint, effect: "NoSchedule" }] : others },
      },
    })
    if (written.ok) return

    const isConflict = written.error.kind === "refused" && written.error.status === 409
    if (!isConflict || left === 0)
      throw new UserError(`cannot change the taints of Node ${node}: ${written.error.message}`)
  }
}
