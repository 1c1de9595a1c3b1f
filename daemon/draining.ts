import type { ConnectionStatus } from "../actors/announcer/drain-messages.ts"
import { type DrainingConfig, drainingActor } from "../actors/draining/draining.ts"
import type { ConnectionCount, DrainingCommand } from "../actors/draining/messages.ts"
import { UserError } from "../common/user-error.ts"
import { describeDrainingProblem } from "../decisions/draining/status.ts"
import { usePermittedCapabilities } from "../io/capabilities.ts"
import { createSendingApi } from "../io/packet-port.ts"
import { createPassTableApi } from "../io/nftables/pass-table.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { defineCollection } from "../kubernetes/client/connection/collections.ts"
import { requestList } from "../kubernetes/client/connection/requests.ts"
import type { Actor, ThreadEntry } from "../supervision/actor.ts"
import type { EnvironmentOverrides } from "../supervision/real-environment.ts"
import type { ActorSystem } from "../supervision/system.ts"
import type { DaemonContext } from "./context.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"
import { querySpeaker } from "./speaker-endpoints.ts"

/** A stopping speaker has two seconds. The lookup runs beside its other work, and the removal after it. */
const lookupMs = 1_000
const removalMs = 400

/**
 * Returns undefined if connection draining is off.
 * @throws {UserError} if it is required without gossip.
 */
export function configureDraining(
  { flags }: DaemonContext<SpeakerFlags>,
  hasGossip: boolean,
): DrainingConfig | undefined {
  const isAuto = flags.text("connection-draining") === "auto"
  if (isAuto ? !hasGossip : !flags.boolean("connection-draining")) return undefined
  if (!hasGossip)
    throw new UserError(
      "--connection-draining needs gossip, which tells the nodes' MACs: set --ml-bindaddr and --ml-labels",
    )
  return { nodeName: flags.text("node-name"), tableName: getTableName(flags), isAuto }
}

/** Two installations on one node have different classes. */
export const getTableName = (flags: DaemonContext<SpeakerFlags>["flags"]): string =>
  ["troupe", ...(flags.text("lb-class").match(/\w+/g) ?? [])].join("-")

/** The actor runs in the main thread: no packet waits for it, and a thread of its own would cost a fifth of a speaker's memory. */
export const createDrainingEntry = (config: DrainingConfig): ThreadEntry<DrainingCommand> => ({
  kind: "inline",
  actor: drainingActor as unknown as Actor<unknown, unknown, DrainingCommand>,
  config,
})

/** Returns what the actors `draining` and `nat` need of this machine's kernel. */
export function openKernel(draining: DrainingConfig | undefined): EnvironmentOverrides {
  usePermittedCapabilities()
  const packets = createSendingApi()
  if (draining === undefined) return { packets }
  return { packets, openPassTable: (family, link) => createPassTableApi(draining.tableName, family, link) }
}

export async function countConnections(system: ActorSystem, { isAuto }: DrainingConfig): Promise<ConnectionStatus> {
  const reply = await querySpeaker<ConnectionCount>(system, (replyTo) => ({ kind: "count-connections", replyTo }))
  const count = reply?.count ?? "unknown"
  const reset = reply?.problem && { resetReason: describeDrainingProblem(reply.problem) }
  return { ...(isAuto ? { autoConnections: count } : { connections: count }), ...reset }
}

export const removeTable = (system: ActorSystem): Promise<unknown> =>
  Promise.all(
    (["remove-table", "remove-nat-tables"] as const).map((kind) =>
      querySpeaker(system, (replyTo) => ({ kind, replyTo }), removalMs),
    ),
  )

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
      spec?.template?.spec?.containers?.some(
        ({ args }) =>
          /^[^=]+(=true|=auto)?$/.test(args?.findLast((arg) => /^--?connection-draining\b/.test(arg)) ?? "") ||
          args?.some((arg) => /^--?api-server-address=./.test(arg)),
      ),
  )
}
