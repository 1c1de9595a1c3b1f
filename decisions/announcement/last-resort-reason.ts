import type { ReportedLastResort } from "../../cluster/node-meta.ts"
import type { NodeDeparture } from "../../config/objects.ts"

/**
 * Why a node announces a Service only if no other node can. A last-resort node stays a candidate, so a wrong signal cannot take
 * a Service down.
 */
export type LastResortReason = NodeDeparture | "tainted" | ReportedLastResort | "no-interface"
