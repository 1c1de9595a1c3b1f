import { randomBytes } from "node:crypto"
import os from "node:os"
import { computeBackoffMs } from "../common/backoff.ts"
import type { Log } from "../common/log.ts"
import type { ControllerFlags } from "./flags/daemon.ts"
import type { ClusterApi } from "../config/cluster-api.ts"
import { parseDurationMs } from "../common/duration.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { type Election, startLeaderElection } from "../kubernetes/client/lease/election.ts"
import { checkLeasePermission } from "../kubernetes/client/lease/access.ts"
import { sleep, systemTime } from "../kubernetes/client/connection/time.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"

const leaseName = "troupe-controller"
const accessRetryMs = 2_000
/** The maximum interval between RBAC checks while the controller is not allowed to use the leader election Lease. */
const maxAccessRetryMs = 60_000

/** Runs leader election for this controller, and reports whether it is the leader or a standby. */
export interface Leadership {
  readonly role: () => "leader" | "standby"
  /** Returns the Lease's name, or undefined without leader election. */
  readonly lease: () => string | undefined
  /**
   * Returns true while this controller is the leader. It checks whether the renew deadline has passed, so that a process that
   * was paused for a long time does not act as the leader.
   */
  readonly isLeading: () => boolean
  /** Returns why this controller cannot become the leader, or undefined if it can. */
  readonly getNotReadyReason: () => string | undefined
  /** Starts taking part in leader election. */
  readonly start: (on: LeadershipHandlers) => void
  /** Stops leading and releases the Lease, so that a standby controller takes over at once. */
  readonly stop: () => Promise<void>
}

interface LeadershipHandlers {
  readonly started: () => void
  readonly stopped: () => Promise<void>
}

/**
 * Sets up leader election among the controllers, with the Lease `troupe-controller`.
 * @throws {UserError} if the lease duration is invalid.
 */
export function createLeadership(
  cluster: ApiClient,
  { flags, namespace, log }: Pick<DaemonContext<ControllerFlags>, "flags" | "namespace" | "log">,
): Leadership {
  const isElectionEnabled = flags.boolean("leader-elect")
  const leaseDurationMs = parseLeaseDurationMs(flags.text("leader-elect-lease-duration"))
  const identity = `${flags.text("pod-name") || os.hostname()}_${randomBytes(4).toString("hex")}`
  const stopping = new AbortController()
  let role: "leader" | "standby" = "standby"
  let isStandalone = false
  let election: Election | undefined
  let campaigning: Promise<void> | undefined
  let endWork: () => Promise<void> = async () => undefined

  function becomeLeader(on: LeadershipHandlers, message: string, fields: Readonly<Record<string, unknown>>): void {
    role = "leader"
    endWork = on.stopped
    log.info(message, { op: "leaderElection", identity, ...fields })
    on.started()
  }

  async function campaign(on: LeadershipHandlers): Promise<void> {
    if (!isElectionEnabled) {
      isStandalone = true
      return becomeLeader(on, "leader election is disabled; this controller is active", {})
    }
    const access = await checkLeaseAccess(cluster, namespace, stopping.signal, log)
    if (stopping.signal.aborted) return
    // MetalLB's RBAC role denies access to the Lease. Run without leader election until access is granted.
    if (!access.isAllowed) {
      isStandalone = true
      log.warn(
        `access to the Lease ${namespace}/${leaseName} is forbidden, so leader election is off. ` +
          "Run one replica, or grant get, create and update on leases of coordination.k8s.io in this namespace",
        { op: "leaderElection", reason: access.reason },
      )
      becomeLeader(
        on,
        "this controller is active without leader election because it cannot access the Lease. This is safe only with one replica",
        {},
      )
      if (!(await waitForLeaseAccess(cluster, namespace, stopping.signal, log))) return
      log.info("access to the Lease was granted; starting leader election", { op: "leaderElection", identity })
      isStandalone = false
      role = "standby"
      await on.stopped()
      if (stopping.signal.aborted) return
    }
    const lease = { namespace, name: leaseName, identity, ...deriveTimings(leaseDurationMs) }
    const started = startLeaderElection(
      cluster,
      lease,
      {
        started: (term) => becomeLeader(on, "this controller is the leader", { term }),
        async stopped(reason) {
          role = "standby"
          log.warn("leadership lost", { op: "leaderElection", identity, reason })
          await on.stopped()
        },
      },
      log,
    )
    if (!started.ok) throw new UserError(started.error)
    election = started.value
    log.info("standing by", { op: "leaderElection", identity, lease: `${namespace}/${leaseName}` })
  }

  return {
    role: () => role,
    lease: () => (election === undefined ? undefined : leaseName),
    isLeading: () => isStandalone || (election?.isLeader() ?? false),
    getNotReadyReason: () =>
      election?.isForbidden()
        ? `this controller cannot lead without the permissions to get, create and update the Lease ${namespace}/${leaseName}`
        : undefined,
    start(on: LeadershipHandlers): void {
      campaigning = campaign(on)
    },
    async stop(): Promise<void> {
      stopping.abort()
      await campaigning
      if (isStandalone) await endWork()
      await election?.stop()
    },
  }
}

/** Wraps the Kubernetes API client, so that the controller's writes are not sent while it is not the leader. */
export function restrictToLeader(api: ClusterApi, isLeader: () => boolean): ClusterApi {
  return {
    watch: (wanted, on) => api.watch(wanted, on),
    writeServiceStatus: async (write) =>
      isLeader() ? api.writeServiceStatus(write) : { kind: "failed", message: "this controller is not the leader" },
    recordEvent(event) {
      if (isLeader()) api.recordEvent(event)
    },
    recordNodeEvent(event) {
      if (isLeader()) api.recordNodeEvent(event)
    },
    writePoolStatus(status) {
      if (isLeader()) api.writePoolStatus(status)
    },
    reportConfiguration(report) {
      if (isLeader()) api.reportConfiguration(report)
    },
    setServiceStatuses: (desired) => api.setServiceStatuses(desired),
    setDesiredSessionStates: (desired) => api.setDesiredSessionStates(desired),
    setServiceConditions(desired) {
      if (isLeader()) api.setServiceConditions(desired)
    },
    reportServices: (report) => api.reportServices(report),
    reportSilentNodes: (report) => api.reportSilentNodes(report),
    setDesiredPodReadiness(node, readiness) {
      if (isLeader()) api.setDesiredPodReadiness(node, readiness)
    },
    readKubeletRenewTime: (node) => api.readKubeletRenewTime(node),
    checkConnection: () => api.checkConnection(),
    clearDesiredState: () => api.clearDesiredState(),
  }
}

/** Checks access to the Lease. Retries until the API server responds. */
async function checkLeaseAccess(cluster: ApiClient, namespace: string, signal: AbortSignal, log: Log) {
  for (let hasLogged = false; ; hasLogged = true) {
    const response = await checkLeasePermission(cluster, { namespace, name: leaseName }, signal)
    if (response.ok) return response.value
    if (signal.aborted) return { isAllowed: false, reason: "stopped" } as const
    if (!hasLogged)
      log.warn("cannot check whether RBAC allows access to the leader election Lease", {
        op: "leaderElection",
        reason: response.error,
      })
    await sleep(systemTime, accessRetryMs, signal)
  }
}

/** Waits until RBAC allows this controller to use the leader election Lease. Returns false if `signal` aborts first. */
async function waitForLeaseAccess(cluster: ApiClient, namespace: string, signal: AbortSignal, log: Log) {
  // Never give up, because a denial can be temporary.
  // Without leader election, two controllers could assign the same address.
  for (let retry = 0; !signal.aborted; retry++) {
    await sleep(systemTime, computeBackoffMs({ minMs: accessRetryMs, maxMs: maxAccessRetryMs }, retry), signal)
    if (!signal.aborted && (await checkLeaseAccess(cluster, namespace, signal, log)).isAllowed) return !signal.aborted
  }
  return false
}

/**
 * Derives the leader election timings from the lease duration. They keep the ratios of Kubernetes' defaults: a 15 s lease, a 10 s
 * renew deadline, and a 2 s retry period.
 */
const deriveTimings = (leaseDurationMs: number) => ({
  leaseDurationMs,
  renewDeadlineMs: (leaseDurationMs * 2) / 3,
  retryPeriodMs: (leaseDurationMs * 2) / 15,
})

function parseLeaseDurationMs(text: string): number {
  const ms = parseDurationMs(text)
  if (ms === undefined || ms < 1_000 || ms > 3_600_000)
    throw new UserError(`--leader-elect-lease-duration must be between 1s and 1h, got ${JSON.stringify(text)}`)
  return ms
}
