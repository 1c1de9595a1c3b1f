import { drainTaint } from "../../decisions/announcement/node-eligibility.ts"
import type { ApiClient } from "../../kubernetes/client/connection/api-client.ts"
import { isObject, asArray, getObjectAt } from "../../common/json.ts"
import { UserError } from "../../common/user-error.ts"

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
  const at = { path: `/api/v1/nodes/${node}`, resource: "nodes" }
  for (let left = tries; ; left--) {
    const read = await cluster.request({ verb: "get", ...at })
    if (!read.ok) throw new UserError(`cannot read Node ${node}: ${read.error.message}`)
    const others = asArray(getObjectAt(read.value, "spec")["taints"]).filter(
      (taint) => isObject(taint) && taint["key"] !== drainTaint,
    )
    const { resourceVersion } = getObjectAt(read.value, "metadata")
    const written = await cluster.request({
      verb: "patch",
      ...at,
      contentType: "application/merge-patch+json",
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
