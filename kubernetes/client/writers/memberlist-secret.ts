import { randomBytes } from "node:crypto"
import { computeBackoffMs } from "../../../common/backoff.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import type { ApiRequest, ApiClient } from "../connection/api-client.ts"
import { secretCollection, defineCollection, selectByName } from "../connection/collections.ts"
import type { ApiFailure } from "../connection/failure.ts"
import { getUid } from "../connection/metadata.ts"
import { apiBackoff, sleep, systemTime, type Time } from "../connection/time.ts"
import { requestList, requestObject } from "../connection/requests.ts"

export interface MemberlistSecret {
  readonly namespace: string
  readonly name: string
  /** The name of the controller's Deployment, which becomes the owner of the memberlist Secret. */
  readonly deployment: string
}

const attempts = 6
const isPermanent = (error: ApiFailure) => error.kind === "refused" && error.status < 500 && error.status !== 429

/**
 * Creates the Secret with the memberlist (gossip) encryption key if it is missing, and retries after transient errors. As in
 * MetalLB, `secretkey` is 16 random bytes in unpadded base64.
 */
export async function ensureMemberlistSecret(
  cluster: Pick<ApiClient, "request">,
  { namespace, name, deployment }: MemberlistSecret,
  time: Time = systemTime,
): Promise<Result<"present" | "created", string>> {
  const retrying = { request: requestWithRetries }
  const secrets = secretCollection(namespace)

  // Use a list request, because the role for this Secret grants `list` but may not grant `get`.
  const listed = await requestList(retrying, selectByName(secrets, name))
  if (!listed.ok) return fail("read", listed.error)
  if (listed.value.items.length > 0) return ok("present")
  if (deployment === "")
    return err(
      `cannot create the memberlist Secret ${namespace}/${name} without the name of the Deployment that owns it`,
    )

  const owners = defineCollection("apps/v1", "deployments", "Deployment", namespace)
  const owner = await requestObject(retrying, owners, { verb: "get", name: deployment })
  if (!owner.ok) return err(`cannot read Deployment ${namespace}/${deployment}: ${owner.error.message}`)

  const secretkey = randomBytes(16).toString("base64").replace(/=+$/, "")
  const uid = getUid(owner.value)
  const created = await requestObject(retrying, secrets, {
    verb: "create",
    body: {
      apiVersion: "v1",
      kind: "Secret",
      metadata: {
        name,
        namespace,
        ownerReferences: [{ apiVersion: "apps/v1", kind: "Deployment", name: deployment, uid }],
      },
      data: { secretkey: Buffer.from(secretkey).toString("base64") },
    },
  })
  if (created.ok) return ok("created")
  // The Secret already exists. Either another replica created it, or an earlier attempt succeeded but its response was lost.
  if (created.error.kind === "refused" && created.error.reason === "AlreadyExists") return ok("present")
  return fail("create", created.error)

  function fail(verb: string, error: ApiFailure): Result<never, string> {
    return err(`cannot ${verb} the memberlist Secret ${namespace}/${name}: ${error.message}`)
  }

  async function requestWithRetries(request: ApiRequest): Promise<Result<unknown, ApiFailure>> {
    for (let attempt = 0; ; attempt++) {
      const response = await cluster.request(request)
      if (response.ok || isPermanent(response.error) || attempt === attempts - 1) return response
      const retryAfterMs = response.error.kind === "refused" ? (response.error.retryAfterMs ?? 0) : 0
      const waitMs = Math.max(retryAfterMs, computeBackoffMs(apiBackoff, attempt, time.random()))
      await sleep(time, waitMs, new AbortController().signal)
    }
  }
}
