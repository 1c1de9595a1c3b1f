import { isDeepStrictEqual } from "node:util"
import { type Log, quietStartMs } from "../../../common/log.ts"
import { err, ok, type Result } from "../../../common/result.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { type ApiFailure, isNotFound } from "../connection/failure.ts"
import { buildClaimedLeaseSpec, type LeaseRecord, parseLeaseRecord, buildReleasedLeaseSpec } from "./record.ts"
import { formatMicroTimestamp, sleep, systemTime, type Time } from "../connection/time.ts"
import type { Lease } from "../../objects.ts"
import { leaseCollection } from "../connection/collections.ts"
import { requestObject } from "../connection/requests.ts"

/*
 * No two machines' clocks are compared. A candidate takes over when it has seen no change for the lease duration on its own
 * monotonic clock. A leader whose renewals are late holds back each write of addresses, pools or ConfigMaps. The write goes
 * out when a renewal proves that it was decided within the term. So a slow API server makes addresses late, up to the
 * request timeout of 30 s. A stopping leader renews until its work has ended, and then releases the Lease.
 *
 * A property test runs two to five machines with pauses, lost and late requests, partitions, and clocks that drift or jump.
 * It does not cover a suspended machine, whose monotonic clock stops, or a Lease that is deleted before a standby has seen
 * it.
 */

/**
 * Options for leader election, which works as in client-go, except that only another holder ends a term.
 * The defaults are safe even if one node's clock runs 20% faster than another's.
 */
export interface ElectionOptions {
  readonly namespace: string
  readonly name: string
  /** The holder identity of this candidate. It must be unique for each process start. */
  readonly identity: string
  /** How long the Lease must go without renewal before another candidate takes over as leader. Default 15 s. */
  readonly leaseDurationMs?: number
  /** A leader pauses its writes this long after it sent its last successful renewal of the Lease. Default 10 s. */
  readonly renewDeadlineMs?: number
  /** The interval between attempts to acquire or renew the Lease. Default 2 s. */
  readonly retryPeriodMs?: number
}

export interface ElectionHandlers {
  /** Called when this process becomes the leader. `term` is a counter that increases each time a new leader is elected. */
  started(term: number): void | Promise<void>
  /**
   * Called when this process stops being the leader. The election waits for the returned promise before it releases the Lease or
   * tries to acquire it again.
   */
  stopped(reason: string): void | Promise<void>
}

interface Observed {
  readonly lease: Lease
  readonly record: LeaseRecord
  /** The time on the monotonic clock at which this process first saw this version of the Lease. */
  readonly sinceMs: number
}

type Attempt =
  | { readonly kind: "held"; readonly term: number; readonly fromMs: number }
  | { readonly kind: "other"; readonly holder: string }
  | { readonly kind: "failed"; readonly error: ApiFailure }

/** How long a shutdown waits for the API server. A Lease that is not released expires. */
const releaseTimeoutMs = 5_000

/** Starts a leader election. Returns an error if an option is invalid. */
export function startLeaderElection(
  cluster: Pick<ApiClient, "request">,
  options: ElectionOptions,
  handlers: ElectionHandlers,
  log: Log,
  time: Time = systemTime,
): Result<Election, string> {
  const complete = { leaseDurationMs: 15_000, renewDeadlineMs: 10_000, retryPeriodMs: 2_000, ...options }
  const error = validate(complete)
  return error === undefined ? ok(new Election(cluster, complete, handlers, log, time)) : err(error)
}

/** Takes part in the leader election for one Lease. It tries to become or remain the leader until `stop` is called. */
export class Election {
  readonly #cluster: Pick<ApiClient, "request">
  readonly #options: Required<ElectionOptions>
  readonly #on: ElectionHandlers
  readonly #log: Log
  readonly #time: Time
  /** The Lease's `namespace/name`, for messages. */
  readonly #key: string
  readonly #stopping = new AbortController()
  /** Aborts the requests that would delay the shutdown. */
  readonly #abandoned = new AbortController()
  /** Ends the pause before the next renewal. */
  #wake = new AbortController()
  /** The callers that wait until the renew deadline has reached `untilMs`. There is one for each paused write. */
  readonly #waiters = new Set<{ readonly untilMs: number; readonly resolve: (isHeld: boolean) => void }>()
  #hasFailed = false
  readonly #finished: Promise<void>
  readonly #quietUntilMs: number
  #observed: Observed | undefined
  #isLeader = false
  #deadlineMs = Number.NEGATIVE_INFINITY
  /** Set when this process stops leading. Resolves when the `stopped` handler has finished. */
  #draining: Promise<void> | undefined
  #isDrained = false
  #lastLoggedError = ""
  /** The first and the last of an unbroken series of denials. */
  #denied: { readonly firstMs: number; readonly lastMs: number } | undefined

  constructor(
    cluster: Pick<ApiClient, "request">,
    options: Required<ElectionOptions>,
    on: ElectionHandlers,
    log: Log,
    time: Time,
  ) {
    this.#cluster = cluster
    this.#options = options
    this.#on = on
    this.#log = log
    this.#time = time
    this.#quietUntilMs = time.monotonicMs() + quietStartMs
    this.#key = `${options.namespace}/${options.name}`
    this.#finished = this.#run()
  }

  /** Returns true during a term, unless the renew deadline has passed and renewals fail. It does not allow a write. */
  isLeader(): boolean {
    return this.#isLeader && !(this.#hasFailed && this.#time.monotonicMs() > this.#deadlineMs)
  }

  /**
   * Resolves to true once it is certain that this process held the Lease at the time of the call, and to false if the term ends
   * first. Call it before each write. After the renew deadline it waits for a renewal, however slow. The write is then like one
   * that the network has delayed.
   */
  confirm(): Promise<boolean> {
    return this.#waitForDeadline(this.#time.monotonicMs())
  }

  /** Renews the Lease now. Resolves when the API server has accepted a renewal that was sent after the call, or the term ends. */
  async renew(): Promise<void> {
    this.#wake.abort()
    await this.#waitForDeadline(this.#time.monotonicMs() + this.#options.renewDeadlineMs)
  }

  async #waitForDeadline(untilMs: number): Promise<boolean> {
    if (untilMs <= this.#deadlineMs) return true
    return this.#isLeader && new Promise((resolve) => this.#waiters.add({ untilMs, resolve }))
  }

  #extendDeadline(sentMs: number): void {
    this.#deadlineMs = sentMs + this.#options.renewDeadlineMs
    for (const waiter of this.#waiters) {
      if (waiter.untilMs > this.#deadlineMs) continue
      this.#waiters.delete(waiter)
      waiter.resolve(true)
    }
  }

  /** Returns the identity of the Lease's holder as last observed, or an empty string if there is none. */
  getHolder(): string {
    return this.#observed?.record.holder ?? ""
  }

  /**
   * Returns true if RBAC has denied access to the Lease for at least `renewDeadlineMs`. Shorter denials are ignored, because
   * they also occur while an API server starts. The time after the last denial does not count, because nothing is known of it.
   */
  isForbidden(): boolean {
    const denied = this.#denied
    return denied !== undefined && denied.lastMs - denied.firstMs >= this.#options.renewDeadlineMs
  }

  /** Gives up leadership, waits for the `stopped` handler, and releases the Lease for immediate takeover. */
  async stop(): Promise<void> {
    this.#stopping.abort()
    if (this.#isLeader) this.#stepDown("stopped")
    await this.#draining
    const cancel = this.#time.after(releaseTimeoutMs, () => this.#abandoned.abort())
    await this.#finished
    cancel()
  }

  async #run(): Promise<void> {
    while (!this.#stopping.signal.aborted) {
      const held = await this.#acquire()
      if (held === undefined) return
      this.#extendDeadline(held.fromMs)
      this.#isLeader = true
      void this.#notify(
        () => this.#on.started(held.term),
        "internal error: the controller became the leader but failed to start its work",
      )
      await this.#hold(held.fromMs)
      await this.#draining
      this.#draining = undefined
      this.#isDrained = false
    }
  }

  /** Keeps trying to acquire the Lease until this process holds it. Returns undefined if `stop` is called first. */
  async #acquire(): Promise<Extract<Attempt, { kind: "held" }> | undefined> {
    const { retryPeriodMs } = this.#options
    const { signal } = this.#stopping
    while (!signal.aborted) {
      const attempt = await this.#tryAcquireOrRenew(false)
      if (signal.aborted) {
        if (attempt.kind === "held") await this.#release()
        return undefined
      }
      this.#record(attempt)
      if (attempt.kind === "held") return attempt
      await sleep(this.#time, retryPeriodMs * (1 + 1.2 * this.#time.random()), signal)
    }
    return undefined
  }

  /** Keeps renewing the Lease until it has changed hands or, during shutdown, until the `stopped` handler has finished. */
  async #hold(acquiredMs: number): Promise<void> {
    let sentMs = acquiredMs
    for (;;) {
      const pauseMs = sentMs + this.#options.retryPeriodMs - this.#time.monotonicMs()
      await sleep(this.#time, Math.max(pauseMs, 0), this.#wake.signal)
      this.#wake = new AbortController()
      if (this.#isDrained) return this.#release()
      sentMs = this.#time.monotonicMs()
      const attempt = await this.#tryAcquireOrRenew(true)
      this.#record(attempt)
      if (attempt.kind === "held") this.#extendDeadline(attempt.fromMs)
      if (attempt.kind !== "other") continue
      this.#deadlineMs = Number.NEGATIVE_INFINITY
      return this.#stepDown(`the lease ${this.#key} is held by ${attempt.holder || "nobody"}`)
    }
  }

  #stepDown(reason: string): void {
    this.#isLeader = false
    for (const { resolve } of this.#waiters) resolve(false)
    this.#waiters.clear()
    const failure = "internal error: the controller is no longer the leader but failed to stop its work"
    this.#draining ??= this.#notify(() => this.#on.stopped(reason), failure).then(() => {
      this.#isDrained = true
      this.#wake.abort()
    })
  }

  async #notify(handler: () => void | Promise<void>, failureMessage: string): Promise<void> {
    try {
      await handler()
    } catch (error) {
      this.#log.error(failureMessage, { error })
    }
  }

  /**
   * Processes the result of an attempt to acquire or renew the Lease. It tracks how long RBAC has been denying access, and logs
   * each new error once.
   */
  #record(attempt: Attempt): void {
    const error = attempt.kind === "failed" ? attempt.error : undefined
    this.#hasFailed = error !== undefined
    const nowMs = this.#time.monotonicMs()
    const isDenied = error?.kind === "refused" && error.status === 403
    this.#denied = isDenied ? { firstMs: this.#denied?.firstMs ?? nowMs, lastMs: nowMs } : undefined
    if (attempt.kind === "held") this.#lastLoggedError = ""
    if (error === undefined) return
    const isStarting = this.#observed === undefined && nowMs < this.#quietUntilMs
    const level = isStarting && !isDenied ? "info" : "warn"
    if (`${level} ${error.message}` === this.#lastLoggedError) return
    this.#lastLoggedError = `${level} ${error.message}`
    this.#log[level](`cannot ${this.#isLeader ? "renew" : "read or take"} the lease ${this.#key}`, {
      reason: error.message,
    })
  }

  async #tryAcquireOrRenew(isRenewal: boolean): Promise<Attempt> {
    const { identity } = this.#options
    // The leader renews the Lease without reading it first. If another client has changed the Lease, the update fails with a
    // conflict.
    if (isRenewal && this.getHolder() === identity) {
      const renewed = await this.#claim(this.#observed)
      if (renewed.kind === "held") return renewed
    }
    const current = await this.#request("get")
    if (!current.ok && !isNotFound(current.error)) return { kind: "failed", error: current.error }
    const holder = this.getHolder()
    // Do not take a Lease that another candidate holds, even if it is deleted: its holder still writes.
    // A renewal also fails if the Lease has changed hands and is free again.
    if (holder !== identity && (this.#isHeld() || isRenewal)) return { kind: "other", holder }
    if (current.ok) return this.#claim(current.value)
    // A deleted Lease does not tell who has held it since the renew deadline.
    const hasLapsed = isRenewal && this.#time.monotonicMs() > this.#deadlineMs
    return hasLapsed ? { kind: "other", holder: "" } : this.#claim(undefined)
  }

  /** Returns true if the Lease, as last observed, has a holder and has not expired. */
  #isHeld(): boolean {
    if (this.#observed === undefined) return false
    const { record, sinceMs } = this.#observed
    return record.holder !== "" && this.#time.monotonicMs() < sinceMs + record.durationMs
  }

  /** Writes this process's identity into the Lease as its holder. Creates the Lease if `current` is undefined. */
  async #claim(current: Observed | undefined): Promise<Attempt> {
    const { namespace, name, identity, leaseDurationMs } = this.#options
    const fromMs = this.#time.monotonicMs()
    const wallMs = this.#time.wallMs()
    const isSameTerm = this.#isLeader || this.#draining !== undefined
    const previous = current ?? this.#observed
    const term = previous === undefined ? 0 : previous.record.term + (isSameTerm ? 0 : 1)
    const acquireTime = isSameTerm ? previous?.record.spec.acquireTime : formatMicroTimestamp(wallMs)
    const spec = buildClaimedLeaseSpec({ identity, durationMs: leaseDurationMs, wallMs, term, acquireTime })
    const body: Lease = current
      ? { ...current.lease, spec: { ...current.record.spec, ...spec } }
      : { apiVersion: "coordination.k8s.io/v1", kind: "Lease", metadata: { name, namespace }, spec }
    const written = await this.#request(current ? "update" : "create", body)
    return written.ok ? { kind: "held", term, fromMs } : { kind: "failed", error: written.error }
  }

  /** Releases the Lease if this process holds it. A failed release is not retried, because the Lease expires anyway. */
  async #release(): Promise<void> {
    this.#deadlineMs = Number.NEGATIVE_INFINITY
    if (this.#observed?.record.holder !== this.#options.identity) return
    const { lease, record } = this.#observed
    await this.#request("update", { ...lease, spec: buildReleasedLeaseSpec(record.spec, this.#time.wallMs()) })
  }

  /** Sends an API request for the Lease, and remembers the Lease in the response. */
  async #request(verb: "get" | "create" | "update", body?: Lease): Promise<Result<Observed, ApiFailure>> {
    const { namespace, name } = this.#options
    const request = { verb, name: verb === "create" ? undefined : name, body, signal: this.#abandoned.signal }
    const response = await requestObject(this.#cluster, leaseCollection(namespace), request)
    if (!response.ok) return response
    const lease = response.value
    const record = parseLeaseRecord(lease)
    const previous = this.#observed
    const isUnchanged = previous !== undefined && isDeepStrictEqual(previous.record.spec, record.spec)
    this.#observed = { lease, record, sinceMs: isUnchanged ? previous.sinceMs : this.#time.monotonicMs() }
    return ok(this.#observed)
  }
}

function validate(options: Required<ElectionOptions>): string | undefined {
  const { namespace, name, identity, leaseDurationMs, renewDeadlineMs, retryPeriodMs } = options
  if (namespace === "" || name === "") return "the leader election Lease needs a namespace and a name"
  if (identity === "") return "the leader election identity must not be empty"
  if (!(retryPeriodMs > 0)) return "the leader election retryPeriod must be greater than zero"
  if (!(renewDeadlineMs > retryPeriodMs * 1.2)) return "the leader election renewDeadline must exceed retryPeriod × 1.2"
  if (!(leaseDurationMs > renewDeadlineMs)) return "the leader election leaseDuration must exceed renewDeadline"
  return undefined
}
