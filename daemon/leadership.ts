import { randomBytes } from "node:crypto"
import os from "node:os"
import type { ControllerFlags } from "./flags/daemon.ts"
import type { ClusterApi } from "../config/cluster-api.ts"
import type { ConfigMapStore } from "../config/config-map-store.ts"
import { err } from "../common/result.ts"
import { parseDurationMs } from "../common/duration.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { type Election, startLeaderElection } from "../kubernetes/client/lease/election.ts"
import { sleep, systemTime } from "../kubernetes/client/connection/time.ts"
import { UserError } from "../common/user-error.ts"
import type { DaemonContext } from "./context.ts"

const leaseName = "troupe-controller"

/** Runs leader election for this controller, and reports whether it is the leader or a standby. */
export interface Leadership {
  readonly role: () => "leader" | "standby"
  /** Returns the number of leaders before this controller's latest term, or 0 without leader election. */
  readonly term: () => number
  /** Returns the Lease's name, or undefined without leader election. */
  readonly lease: () => string | undefined
  /** Returns true while this controller is the leader, unless it has been failing to renew the Lease. */
  readonly isLeading: () => boolean
  /** Resolves to true if the leader may send a write that it has just decided on. It waits while a renewal of the Lease is late. */
  readonly mayWrite: () => Promise<boolean>
  /** Like `mayWrite`, but also true while the controller saves its state at shutdown. */
  readonly maySave: () => Promise<boolean>
  /** Resolves when the API server has accepted a new renewal of the Lease, or at once without a Lease. */
  readonly renew: () => Promise<void>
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
  /** Returns true once the API server has answered the controller's other requests. */
  isSynced: () => boolean,
): Leadership {
  const leaseDurationMs = parseLeaseDurationMs(flags.text("leader-elect-lease-duration"))
  const identity = `${flags.text("pod-name") || os.hostname()}_${randomBytes(4).toString("hex")}`
  const stopping = new AbortController()
  let role: "leader" | "standby" = "standby"
  let isStandalone = false
  let term = 0
  let election: Election | undefined
  let campaigning: Promise<void> | undefined
  let ending = Promise.resolve()
  let endWork: () => Promise<void> = async () => undefined

  function becomeLeader(on: LeadershipHandlers, message: string, fields: Readonly<Record<string, unknown>>): void {
    role = "leader"
    endWork = on.stopped
    log.info(message, { op: "leaderElection", identity, ...fields })
    on.started()
  }

  /** Ends the work that was started without the Lease. */
  function endStandalone(): Promise<void> {
    if (!isStandalone) return ending
    isStandalone = false
    role = "standby"
    return (ending = endWork())
  }

  /** MetalLB's roles deny the Lease. But an API server that starts denies everything, and a visible holder is a leader. */
  const mayRunAlone = () => !flags.boolean("leader-elect-required") && election?.getHolder() === ""

  /** Starts the work without the Lease after a lasting refusal, and ends it when the Lease gets a holder. */
  async function superviseFallback(on: LeadershipHandlers): Promise<void> {
    const { renewDeadlineMs, retryPeriodMs } = deriveTimings(leaseDurationMs)
    let syncedMs: number | undefined
    while (!stopping.signal.aborted && mayRunAlone()) {
      if (isSynced()) syncedMs ??= systemTime.monotonicMs()
      const isLasting = syncedMs !== undefined && systemTime.monotonicMs() - syncedMs >= renewDeadlineMs
      if (!isStandalone && isLasting && election?.isForbidden()) {
        isStandalone = true
        log.warn(
          `access to the Lease ${namespace}/${leaseName} is forbidden, so leader election is off. ` +
            "Run one replica, or grant get, create and update on leases of coordination.k8s.io in this namespace",
          { op: "leaderElection" },
        )
        becomeLeader(
          on,
          "this controller is active without leader election because it cannot access the Lease. This is safe only with one replica",
          {},
        )
      }
      await sleep(systemTime, retryPeriodMs / 4, stopping.signal)
    }
    if (!stopping.signal.aborted) await endStandalone()
  }

  async function campaign(on: LeadershipHandlers): Promise<void> {
    if (!flags.boolean("leader-elect")) {
      isStandalone = true
      return becomeLeader(on, "leader election is disabled; this controller is active", {})
    }
    const lease = { namespace, name: leaseName, identity, ...deriveTimings(leaseDurationMs) }
    const started = startLeaderElection(
      cluster,
      lease,
      {
        async started(newTerm) {
          await endStandalone()
          term = newTerm
          if (election?.getHolder() === identity && !stopping.signal.aborted)
            becomeLeader(on, "this controller is the leader", { term })
        },
        async stopped(reason) {
          role = "standby"
          log[stopping.signal.aborted ? "info" : "warn"]("leadership lost", { op: "leaderElection", identity, reason })
          await on.stopped()
        },
      },
      log,
    )
    if (!started.ok) throw new UserError(started.error)
    election = started.value
    log.info("standing by", { op: "leaderElection", identity, lease: `${namespace}/${leaseName}` })
    await superviseFallback(on)
  }

  const isLeading = () => (isStandalone ? !election?.getHolder() : (election?.isLeader() ?? false))
  const maySave = async () => isStandalone || (election?.confirm() ?? false)

  return {
    role: () => role,
    term: () => term,
    lease: () => (election === undefined || isStandalone ? undefined : leaseName),
    isLeading,
    mayWrite: async () => (isStandalone ? isLeading() : role === "leader" && maySave()),
    maySave,
    renew: async () => election?.renew(),
    getNotReadyReason: () =>
      election?.isForbidden() && !mayRunAlone()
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

/** Wraps a ConfigMap, so that a former leader does not overwrite its successor's data with older data. */
export const restrictStore = (store: ConfigMapStore, maySave: Leadership["maySave"]): ConfigMapStore => ({
  ...store,
  apply: async (...request) => ((await maySave()) ? store.apply(...request) : err("this controller is not the leader")),
})

/**
 * Wraps the Kubernetes API client, so that a standby writes nothing. Only addresses wait for a late renewal of the Lease. The
 * other writes are reports, which a successor corrects.
 */
export function restrictToLeader(
  api: ClusterApi,
  { role, mayWrite }: Pick<Leadership, "role" | "mayWrite">,
): ClusterApi {
  const isLeader = () => role() === "leader"
  return {
    watch: (wanted, on) => api.watch(wanted, on),
    writeServiceStatus: async (write) =>
      (await mayWrite())
        ? api.writeServiceStatus(write)
        : { kind: "failed", message: "this controller is not the leader" },
    recordEvent(event) {
      if (isLeader()) api.recordEvent(event)
    },
    recordNodeEvent(event) {
      if (isLeader()) api.recordNodeEvent(event)
    },
    writePoolStatus(status) {
      if (isLeader()) api.writePoolStatus(status)
    },
    forgetPoolStatus: (name) => api.forgetPoolStatus(name),
    reportOtherHosts(hosts) {
      if (isLeader()) api.reportOtherHosts(hosts)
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
