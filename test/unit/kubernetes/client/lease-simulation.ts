import type { ApiRequest, ApiClient } from "../../../../kubernetes/client/connection/api-client.ts"
import { type ApiFailure, toUnreachableFailure } from "../../../../kubernetes/client/connection/failure.ts"
import { type JsonObject, getObjectAt, asString } from "../../../../common/json.ts"
import type { Time } from "../../../../kubernetes/client/connection/time.ts"
import { err, ok, type Result } from "../../../../common/result.ts"

/**
 * Simulates one Lease and several machines on virtual time. Each machine's clocks drift, its wall clock jumps, and it may be
 * paused, which delays its timers. Requests are delayed, lost in either direction, or applied after the client's timeout. The
 * seed determines everything.
 */
export class LeaseSimulation {
  nowMs = 0
  /** The probability of each kind of request failure. */
  faultRate = 0.25
  /** How long the API server needs for each write. */
  writeMs = 0
  lease: JsonObject | undefined
  readonly #random: () => number
  readonly #queue: { atMs: number; order: number; run: () => void }[] = []
  #order = 0
  #version = 0

  constructor(seed: number) {
    this.#random = generator(seed)
  }

  random(): number {
    return this.#random()
  }

  at(delayMs: number, run: () => void): () => void {
    const task = { atMs: this.nowMs + Math.max(delayMs, 0), order: this.#order++, run }
    this.#queue.push(task)
    return () => {
      task.run = () => {}
    }
  }

  /** Runs until `endMs` or until `holds` is true. `between` is called before each clock step, after all due work. */
  async runUntil(endMs: number, between: () => void, holds: () => boolean = () => false): Promise<void> {
    for (;;) {
      await new Promise((resolve) => setImmediate(resolve))
      const next = this.#queue.reduce<number | undefined>((best, task, i) => {
        const than = best === undefined ? undefined : this.#queue[best]
        return than && (than.atMs < task.atMs || (than.atMs === task.atMs && than.order < task.order)) ? best : i
      }, undefined)
      const task = next === undefined ? undefined : this.#queue[next]
      if (task === undefined || task.atMs > this.nowMs) between()
      if (holds()) return
      if (task === undefined || task.atMs > endMs) break
      this.#queue.splice(next ?? 0, 1)
      this.nowMs = task.atMs
      task.run()
    }
    this.nowMs = endMs
  }

  machine(): Machine {
    return new Machine(this)
  }

  /** Handles a request atomically, as the API server would. */
  serve({ verb, body }: ApiRequest): Result<unknown, ApiFailure> {
    const refused = (status: number, reason: string) =>
      err<ApiFailure>({ kind: "refused", status, reason, message: reason })
    if (verb === "get") return this.lease === undefined ? refused(404, "NotFound") : ok(this.lease)
    const object = getObjectAt(body)
    const version = asString(getObjectAt(object, "metadata")["resourceVersion"])
    if (verb === "create" && this.lease !== undefined) return refused(409, "AlreadyExists")
    if (verb === "update" && this.lease === undefined) return refused(404, "NotFound")
    if (verb === "update" && version !== asString(getObjectAt(this.lease, "metadata")["resourceVersion"]))
      return refused(409, "Conflict")
    const metadata = { ...getObjectAt(object, "metadata"), resourceVersion: String(++this.#version) }
    this.lease = JSON.parse(JSON.stringify({ ...object, metadata })) as JsonObject
    return ok(this.lease)
  }
}

export class Machine implements Time {
  paused = false
  /** All requests of this machine are dropped until this simulation time. */
  cutOffUntilMs = 0
  readonly #simulation: LeaseSimulation
  readonly #rate: number
  #wallJumpMs = 0
  #held: (() => void)[] = []

  constructor(simulation: LeaseSimulation) {
    this.#simulation = simulation
    this.#rate = 0.95 + 0.1 * simulation.random()
    this.#wallJumpMs = (simulation.random() - 0.5) * 1e7
  }

  monotonicMs = () => 5e5 + this.#simulation.nowMs * this.#rate
  wallMs = () => Math.max(1.8e12 + this.#simulation.nowMs + this.#wallJumpMs, 0)
  random = () => this.#simulation.random()
  after = (delayMs: number, run: () => void) => this.#later(delayMs / this.#rate, run)

  jump(): void {
    this.#wallJumpMs += (this.#simulation.random() - 0.5) * 2e8
  }

  pauseFor(ms: number): void {
    if (this.paused) return
    this.paused = true
    this.#simulation.at(ms, () => {
      this.paused = false
      const held = this.#held
      this.#held = []
      for (const run of held) run()
    })
  }

  /** Stops the machine permanently. */
  crash(): void {
    this.paused = true
    this.#held = []
    this.#later = () => () => {}
  }

  #later = (delayMs: number, run: () => void): (() => void) => {
    let cancelled = false
    const due = () => {
      if (cancelled) return
      if (this.paused) this.#held.push(due)
      else run()
    }
    this.#simulation.at(delayMs, due)
    return () => {
      cancelled = true
    }
  }

  readonly cluster: Pick<ApiClient, "request"> = {
    request: (request) =>
      new Promise((resolve) => {
        const simulation = this.#simulation
        const goesWrong = () => simulation.random() < simulation.faultRate / 3
        let answered = false
        const answer = (result: Result<unknown, ApiFailure>) => {
          if (answered) return
          answered = true
          cancel()
          resolve(result)
        }
        const cancel = this.after(request.timeoutMs ?? 30_000, () => answer(err(toUnreachableFailure("no answer"))))
        if (request.signal?.aborted) return answer(err(toUnreachableFailure("stopped")))
        request.signal?.addEventListener("abort", () => answer(err(toUnreachableFailure("stopped"))))
        if (simulation.nowMs < this.cutOffUntilMs || goesWrong())
          return void this.after(20, () => answer(err(toUnreachableFailure("refused"))))
        // Some requests take effect after the client's timeout.
        const thereMs = goesWrong() ? 20_000 * simulation.random() : 100 * simulation.random()
        simulation.at(thereMs + (request.verb === "get" ? 0 : simulation.writeMs), () => {
          const result = simulation.serve(request)
          if (goesWrong()) return
          const backMs = goesWrong() ? 8_000 * simulation.random() : 100 * simulation.random()
          this.#later(backMs, () => answer(result))
        })
      }),
  }
}

/** mulberry32 */
function generator(seed: number): () => number {
  let state = seed >>> 0
  return () => {
    state = (state + 0x6d2b79f5) >>> 0
    let t = state
    t = Math.imul(t ^ (t >>> 15), t | 1)
    t ^= t + Math.imul(t ^ (t >>> 7), t | 61)
    return ((t ^ (t >>> 14)) >>> 0) / 2 ** 32
  }
}
