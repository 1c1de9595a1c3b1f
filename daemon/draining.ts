import type { ConnectionCount } from "../actors/draining/messages.ts"
import { UserError } from "../common/user-error.ts"
import { createDescriptorTable } from "../io/descriptors.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../kubernetes/client/connection/collections.ts"
import { requestList } from "../kubernetes/client/connection/requests.ts"
import type { ActorSystem } from "../supervision/system.ts"
import type { DaemonContext } from "./context.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"
import { querySpeaker } from "./speaker-endpoints.ts"
import type { DrainingThreadConfig } from "./threads/draining.ts"

/** A stopping speaker has two seconds. The lookup runs beside its other work, and the removal after it. */
const lookupMs = 1_000
const removalMs = 400

/**
 * Returns the thread's configuration, or undefined if connection draining is off.
 * @throws {UserError} without gossip.
 */
export function configureDraining(
  { flags, logLevel }: DaemonContext<SpeakerFlags>,
  hasGossip: boolean,
): DrainingThreadConfig | undefined {
  if (!flags.boolean("connection-draining")) return undefined
  if (!hasGossip)
    throw new UserError(
      "--connection-draining needs gossip, which tells the nodes' MACs: set --ml-bindaddr and --ml-labels",
    )
  // Two installations on one node have different classes.
  const tableName = ["troupe", ...(flags.text("lb-class").match(/\w+/g) ?? [])].join("-")
  return { nodeName: flags.text("node-name"), tableName, logLevel, descriptors: createDescriptorTable() }
}

export const countConnections = async (system: ActorSystem): Promise<number | "unknown"> =>
  (await querySpeaker<ConnectionCount>(system, (replyTo) => ({ kind: "count-connections", replyTo })))?.count ??
  "unknown"

export const removeTable = (system: ActorSystem): Promise<unknown> =>
  querySpeaker(system, (replyTo) => ({ kind: "remove-table", replyTo }), removalMs)

/**
 * Returns false if no later speaker will maintain the table: no DaemonSet has the flag, or the permission to see that is gone.
 * Only the stopping speaker can then delete the table, because its successor lacks NET_ADMIN.
 */
export async function isTableWanted(cluster: Pick<ApiClient, "request">, namespace: string): Promise<boolean> {
  const daemonSets = defineCollection("apps/v1", "daemonsets", "DaemonSet", namespace)
  const listed = await requestList(cluster, daemonSets, { signal: AbortSignal.timeout(lookupMs) })
  if (!listed.ok) return listed.error.kind === "unreachable" || ![401, 403, 404].includes(listed.error.status)
  return listed.value.items.some(
    ({ metadata, spec }) =>
      metadata?.deletionTimestamp === undefined &&
      spec?.template?.spec?.containers?.some(({ args }) =>
        args?.some((arg) => /^--?connection-draining(=true)?$/.test(arg)),
      ),
  )
}
