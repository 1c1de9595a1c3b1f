import type { FrrConfiguration } from "../protocols/frr/configuration.ts"
import type { FailureNotification } from "../protocols/bgp/failure.ts"
import { omitUndefined } from "../common/omit-undefined.ts"

/** Access to a speaker's FRR, through frr-k8s resources or through files shared with a sidecar. */
export interface FrrHost {
  /**
   * Sets FRR's desired configuration, and reverts later changes by other programs.
   * FRR is left untouched until the first call.
   */
  desire(
    /**
     * The configuration to apply to FRR. Pass undefined if the node has had no BGPPeer since startup.
     * That removes any configuration from an earlier speaker process.
     */
    configuration: FrrConfiguration | undefined,
  ): void
  /** Calls back with the current status and after each change, until stopped. */
  follow(changed: (status: FrrStatus) => void): { stop(): void }
}

/** The observed state of FRR. */
export interface FrrStatus {
  /** The state of each BGP session, keyed by the result of `formatNeighborId`. */
  readonly sessions: ReadonlyMap<string, FrrSession>
  /** The prefixes that FRR announces. */
  readonly announced: ReadonlySet<string>
  /** The reason why FRR has not applied the configuration, if one is known. */
  readonly problem?: string
  /** Set while FRR is known to run no configuration from this speaker. */
  readonly isUnloaded?: true
}

/** The state of one neighbor in FRR. */
export interface FrrSession {
  readonly state: "idle" | "connect" | "active" | "open-sent" | "open-confirm" | "established"
  readonly bfd?: "up" | "down" | "init" | "admin-down"
  /** FRR's reason for the last reset. */
  readonly lastError?: string
  /** The NOTIFICATION that caused the last reset, if one did. */
  readonly notification?: FailureNotification
  /** The number of prefixes sent to the neighbor. Absent if the backend does not provide it. */
  readonly prefixesSent?: number
  readonly messages?: { readonly sent: FrrMessageCounts; readonly received: FrrMessageCounts }
}

/** Numbers of BGP messages by type, in one direction. */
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

/** Converts FRR's BGP and BFD state names. An unknown BGP state becomes `idle`, and an unknown BFD state is omitted. */
export function parseFrrSessionState(bgp: string, bfd: string): FrrSession {
  const path = bfd === "up" || bfd === "down" || bfd === "init" ? bfd : bfd === "shutdown" ? "admin-down" : undefined
  return omitUndefined({ state: states[bgp] ?? "idle", bfd: path })
}
