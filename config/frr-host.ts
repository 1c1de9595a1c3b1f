import type { FrrConfiguration } from "../protocols/frr/configuration.ts"
import { omitUndefined } from "../common/omit-undefined.ts"

/** An FRR that speaks BGP for a speaker, however it is reached: by the objects of frr-k8s, or by files beside it. */
export interface FrrHost {
  /**
   * A wish: the newest one holds, and is made true again when somebody changes what FRR is told. Undefined: this node has
   * had no BGPPeer since the speaker began, and what an earlier life has left is taken away. Before the first call nothing
   * is touched.
   */
  desire(configuration: FrrConfiguration | undefined): void
  /** Calls back with what is known, and after each change, until stopped. */
  follow(changed: (seen: FrrSeen) => void): { stop(): void }
}

export interface FrrSeen {
  /** By `neighbourId`. */
  readonly sessions: ReadonlyMap<string, FrrSession>
  /** What FRR announces. */
  readonly announced: ReadonlySet<string>
  /** Why FRR does not do what it is told, in words. Absent: nothing is known against it. */
  readonly problem?: string
}

export interface FrrSession {
  readonly state: "idle" | "connect" | "active" | "open-sent" | "open-confirm" | "established"
  readonly bfd?: "up" | "down" | "init" | "admin-down"
  /** Why it went down last, in FRR's words. */
  readonly lastError?: string
  /** Absent: FRR is not asked for it. */
  readonly prefixesSent?: number
  readonly messages?: { readonly sent: FrrMessageCounts; readonly received: FrrMessageCounts }
}

export interface FrrMessageCounts {
  readonly opens: number
  readonly updates: number
  readonly notifications: number
  readonly keepalives: number
  readonly routeRefreshes: number
  readonly total: number
}

const states: Readonly<Record<string, FrrSession["state"]>> = {
  Connect: "connect",
  Active: "active",
  OpenSent: "open-sent",
  OpenConfirm: "open-confirm",
  Established: "established",
}

/** FRR's words: `Idle`, `Established`, and for BFD `up`, `down`, `shutdown`. What it does not know is no state. */
export function frrSession(bgp: string, bfd: string): FrrSession {
  const path = bfd === "up" || bfd === "down" || bfd === "init" ? bfd : bfd === "shutdown" ? "admin-down" : undefined
  return omitUndefined({ state: states[bgp] ?? "idle", bfd: path })
}
