import type { FrrHost, FrrStatus } from "../../../../config/frr-host.ts"
import type { FrrConfiguration } from "../../../../protocols/frr/configuration.ts"

/** An FRR that writes down what it is told, and says what a test lets it say. */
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
    say(seen: Partial<FrrStatus>): void {
      last = { sessions: new Map(), announced: new Set(), ...seen }
      for (const listener of listeners) listener(last)
    },
  }
}
