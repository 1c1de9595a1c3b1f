import { omitUndefined } from "../common/omit-undefined.ts"
import type { ActorInstance, ResolvedChildSpec } from "./actor-instance.ts"
import type { ActorTreeNode } from "./introspection.ts"
import { defaultMailboxLimits } from "./scheduled-actor.ts"

/** Returns a snapshot of an actor and its descendants. */
export async function snapshotActor(
  actor: ActorInstance,
  restarts: number,
  lastError: string | undefined,
): Promise<ActorTreeNode> {
  const children: Promise<ActorTreeNode>[] = []
  for (const child of actor.supervisor?.listChildren() ?? []) {
    const { spec, restarts, lastError } = child
    if (child.instance !== undefined) children.push(child.instance.snapshotTree(restarts, lastError))
    else children.push(Promise.resolve(snapshotRestartingChild(actor, spec, restarts, lastError)))
  }
  return omitUndefined({
    path: actor.location === "" ? "/" : actor.location,
    kind: actor.spec.actor.kind,
    thread: actor.runtime.thread,
    uid: actor.uid,
    status: statusByPhase[actor.phase],
    mailbox: actor.snapshotMailbox(),
    handled: actor.handled,
    restarts,
    lastError,
    publishes: listPublished(actor, actor.location),
    subscribes: actor.context.listSubscribed(),
    children: await Promise.all(children),
  })
}

function listPublished({ runtime }: ActorInstance, path: string): readonly string[] | undefined {
  const names = runtime.topics.listPublished(path)
  return names.length > 0 ? names : undefined
}

const statusByPhase = {
  waiting: "starting",
  starting: "starting",
  running: "running",
  stopping: "stopping",
  dead: "stopping",
} as const

/** Returns the actor tree entry for a child actor that has exited and is waiting to be restarted. */
function snapshotRestartingChild(
  parent: ActorInstance,
  spec: ResolvedChildSpec,
  restarts: number,
  lastError: string | undefined,
): ActorTreeNode {
  return omitUndefined({
    path: `${parent.location}/${spec.id}`,
    kind: spec.actor.kind,
    thread: parent.runtime.thread,
    uid: 0,
    status: "restarting",
    mailbox: { length: 0, capacity: (spec.mailbox ?? defaultMailboxLimits).capacity, refused: 0 },
    handled: 0,
    restarts,
    lastError,
    publishes: listPublished(parent, `${parent.location}/${spec.id}`),
    children: [],
  })
}
