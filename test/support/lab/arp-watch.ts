import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import { setTimeout } from "node:timers/promises"
import { fileURLToPath } from "node:url"
import type { TestLab } from "../../../lab/lab.ts"

/** Returns CLOCK_MONOTONIC in milliseconds, as the prober uses it. */
export const monotonicMs = (): number => Number(process.hrtime.bigint()) / 1e6

export interface Change {
  readonly atMs: number
  readonly node: string
}

/**
 * Records which node has an address. It sends an ARP request every 10 ms, which ends a long stand-in. If `passive`, it follows
 * the announcements after the first reply, as a client does.
 */
export function probe(lab: Pick<TestLab, "layout" | "macs">, ip: string, mode?: "passive") {
  const everyMs = mode === "passive" ? "0" : "10"
  const program = fileURLToPath(new URL("./arp-prober.ts", import.meta.url))
  const args = ["netns", "exec", lab.layout.client.namespace, process.execPath, program, "eth0", ip, everyMs]
  // The prober timestamps a reply when it reads it, so it must not wait for a CPU.
  const child = spawn("nice", ["-n", "-20", "ip", ...args], { stdio: ["pipe", "pipe", "inherit"] })
  const changes: Change[] = []
  createInterface({ input: child.stdout }).on("line", (line) => {
    const { atMs, mac } = JSON.parse(line) as { atMs: number; mac: string }
    changes.push({ atMs, node: lab.macs.get(mac) ?? mac })
  })
  return {
    changes,
    now: () => changes.at(-1)?.node,
    /** Returns the first reply after that time from a node other than `leader`. */
    async moved(leader: string, sinceMs: number, withinMs: number): Promise<Change | undefined> {
      const endMs = monotonicMs() + withinMs
      while (monotonicMs() < endMs) {
        const found = changes.find(({ atMs, node }) => atMs >= sinceMs && node !== leader)
        if (found !== undefined) return found
        await setTimeout(5)
      }
      return undefined
    },
    stop: () => child.stdin.end(),
  }
}

export type Prober = ReturnType<typeof probe>
