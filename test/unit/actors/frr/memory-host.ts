import type { FrrHost, FrrStatus } from "../../../../config/frr-host.ts"
import type { FrrConfiguration } from "../../../../protocols/frr/configuration.ts"

/** A fake FRR that records configurations, and reports the status that a test sets. */
export function memoryHost() {
  const desired: (FrrConfiguration | undefined)[] = []
  const listeners = new Set<(seen: FrrStatus) => void>()
  let last: FrrStatus | undefined
  const host: FrrHost = {
    desire: (configuration) => void desired.push(configuration),
    follow(changed) {
      listeners.add(changed)
      if (last !== undefined) changed(last)
      return { stop: () => void listeners.delete(changed) }
    },
  }
  return {
    host,
    desired,
    report(seen: Partial<FrrStatus>): void {
      last = { sessions: new Map(), announced: new Set(), ...seen }
      for (const listener of listeners) listener(last)
    },
  }
}
