import { formatMicroTimestamp } from "../connection/time.ts"
import type { Lease, LeaseSpec } from "../../objects.ts"

/** The fields of a `coordination.k8s.io/v1` Lease that leader election uses. */
export interface LeaseRecord {
  /** The identity of the holder. It is empty if the Lease was released. */
  readonly holder: string
  readonly durationMs: number
  /** The Lease's `leaseTransitions` field, which counts the changes of leader. */
  readonly term: number
  /**
   * The Lease's spec. Any change to it shows that the leader is alive. Its timestamps are never compared with the local clock,
   * because the clocks of nodes may differ.
   */
  readonly spec: LeaseSpec
}

export function parseLeaseRecord(lease: Lease): LeaseRecord {
  const spec = lease.spec ?? {}
  return {
    holder: spec.holderIdentity ?? "",
    durationMs: Math.max(spec.leaseDurationSeconds ?? 0, 1) * 1000,
    term: spec.leaseTransitions ?? 0,
    spec,
  }
}

export interface LeaseClaim {
  readonly identity: string
  readonly durationMs: number
  readonly wallMs: number
  /** A counter that increases each time a new leader is elected. Renewing the Lease does not change it. */
  readonly term: number
  readonly acquireTime: LeaseSpec["acquireTime"]
}

/** Builds the spec of a held Lease. The duration is rounded up to whole seconds, so that other candidates never take over early. */
export const buildClaimedLeaseSpec = ({ identity, durationMs, wallMs, term, acquireTime }: LeaseClaim): LeaseSpec => ({
  holderIdentity: identity,
  leaseDurationSeconds: Math.ceil(durationMs / 1000),
  acquireTime,
  renewTime: formatMicroTimestamp(wallMs),
  leaseTransitions: term,
})

/** Builds the spec of a released Lease, which any candidate may take at once. */
export const buildReleasedLeaseSpec = (spec: LeaseSpec, wallMs: number): LeaseSpec => ({
  ...spec,
  holderIdentity: "",
  leaseDurationSeconds: 1,
  renewTime: formatMicroTimestamp(wallMs),
})
