import type { CapturedFrames } from "../../../../actors/capture/messages.ts"
import type { DeadNodesStatus } from "../../../../actors/dead-nodes/messages.ts"
import type { History } from "../../../../actors/history/messages.ts"
import { type AnyShape, oneOf, type Shape, union } from "../../../../common/shape.ts"
import type { ActorTreeNode, SystemCounters } from "../../../../supervision/introspection.ts"

/** The response of `GET /debug/actors`. */
export interface ActorsResponse {
  /** Troupe's version. */
  readonly version?: string
  readonly commit?: string
  readonly counters: SystemCounters
  readonly tree: ActorTreeNode
}

const actor = {
  path: "string",
  kind: "string",
  thread: "string",
  // A thread's incarnations start at a random number of up to 52 bits, which is beyond the range of "number".
  uid: (value: unknown) => (Number.isSafeInteger(value) ? undefined : " is not an integer"),
  status: "string",
  mailbox: { length: "number", capacity: "number", refused: "number" },
  handled: "number",
  restarts: "number",
  "lastError?": "string",
  "publishes?": ["string"],
  "subscribes?": ["string"],
  children: [union((): AnyShape => actor)],
} as const satisfies Shape<ActorTreeNode>

export const actorsResponse = {
  "version?": "string",
  "commit?": "string",
  counters: { deadLetters: "number", restarts: "number", actors: "number", messages: "number" },
  tree: actor,
} as const satisfies Shape<ActorsResponse>

export const deadNodesStatus = {
  kind: "string",
  fences: "boolean",
  nodes: [{ node: "string", dead: "boolean", reasons: ["string"] }],
  deaths: "number",
  returns: "number",
} as const satisfies Shape<DeadNodesStatus>

export const capturedFrames = {
  kind: "string",
  frames: [{ atMs: "number", interface: "string", bytes: "string" }],
  dropped: "number",
  interfaces: "number",
  "problem?": "string",
} as const satisfies Shape<CapturedFrames>

/** `parseHistoryEntry` checks the rest. */
const entry = { atMs: "number" } as const

export const history = {
  component: oneOf("controller", "speaker"),
  name: "string",
  nowMs: "number",
  "leader?": "boolean",
  subnets: ["string"],
  next: "string",
  "oldestMs?": "number",
  "completeSinceMs?": "number",
  entries: [union(() => entry)],
} as const satisfies Shape<History>
