import type { WitnessResponse, WitnessClaim, WitnessStore } from "../../../cluster/witness/messages.ts"

/** Implements the rules of the Redis script in memory, on the test's clock. `store.test.ts` runs the same tests on both. */
export class MemoryWitness {
  readonly #nowMs: () => number
  readonly #claims = new Map<string, Map<string, WitnessClaim>>()
  readonly #epochs = new Map<string, number>()
  /** The behavior of an exchange. By default it is answered at once. */
  mode: "answers" | "refuses" | "hangs" = "answers"
  exchanges = 0

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs
  }

  forget(): void {
    this.#claims.clear()
    this.#epochs.clear()
  }

  holders(ip: string): readonly string[] {
    return [...(this.#claims.get(ip)?.keys() ?? [])].sort()
  }

  store(): WitnessStore {
    return {
      displayUrl: "memory",
      close: () => undefined,
      exchange: async ({ node, macs, ttlMs }, requests) => {
        this.exchanges++
        if (this.mode === "refuses") throw new Error("ECONNREFUSED")
        if (this.mode === "hangs") return new Promise(() => undefined)
        return requests.map(({ ip, operation }): WitnessResponse => {
          const nowMs = this.#nowMs()
          const claims = this.#claims.get(ip) ?? new Map<string, WitnessClaim>()
          this.#claims.set(ip, claims)
          for (const [name, { renewedMs }] of claims) if (renewedMs + ttlMs < nowMs) claims.delete(name)
          const others = [...claims.values()].filter((claim) => claim.node !== node)
          if (operation.kind === "release") claims.delete(node)
          if (operation.kind !== "claim") return { others }
          const before = claims.get(node)
          const kept = before !== undefined && nowMs - before.renewedMs <= ttlMs / 2
          const counted = this.#epochs.get(ip) ?? 0
          const epoch = Math.max(operation.epoch ?? 0, before?.epoch ?? 0) || counted + 1
          this.#epochs.set(ip, Math.max(counted, epoch))
          const own = { node, macs, epoch, sinceMs: kept ? before.sinceMs : nowMs, renewedMs: nowMs }
          claims.set(node, own)
          return { own, others }
        })
      },
    }
  }
}
