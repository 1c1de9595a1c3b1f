import { execFileSync, spawn } from "node:child_process"
import { once } from "node:events"
import { fileURLToPath } from "node:url"
import type { TestLab } from "../../../lab/lab.ts"
import type { Outcome } from "./requests.ts"

export interface Load {
  /** Returns true once the node has served a request. On a busy machine the client can take seconds to start. */
  isServedBy(node: string): boolean
  /** Stops sending, waits for pending requests, and returns the results. */
  end(): Promise<Outcome>
}

/**
 * Sends requests from the client. `forgetEveryMs` flushes its neighbor entry at that interval, since a cached MAC would
 * hide missing ARP replies. The client then sends only one ARP request, so a missing reply fails the connection.
 */
export function load(
  lab: TestLab,
  ip: string,
  { perSecond = 200, timeoutMs = 1000, forgetEveryMs }: LoadOptions = {},
): Load {
  const program = fileURLToPath(new URL("./requests.ts", import.meta.url))
  const inClient = ["netns", "exec", lab.layout.client.namespace]
  if (forgetEveryMs !== undefined) {
    const settings = ["mcast_solicit=1", "retrans_time_ms=2000"].map((setting) => `net.ipv4.neigh.eth0.${setting}`)
    execFileSync("ip", [...inClient, "sysctl", "-qw", ...settings])
  }

  const child = spawn("ip", [...inClient, process.execPath, program, ip, `${perSecond}`, `${timeoutMs}`], {
    stdio: ["pipe", "pipe", "inherit"],
  })

  // One process runs all flushes. Flushing an entry that is being resolved would fail the connections that wait for it.
  const flush = `neigh flush to ${ip} dev eth0 nud reachable nud stale nud delay nud probe\n`
  const forgetting = spawn("ip", ["-n", lab.layout.client.namespace, "-force", "-batch", "-"], {
    stdio: ["pipe", "ignore", "ignore"],
  })
  forgetting.stdin.on("error", () => undefined)
  const timer =
    forgetEveryMs === undefined
      ? undefined
      : setInterval(() => void forgetting.stdin.write(flush), forgetEveryMs).unref()

  let out = ""
  child.stdout.setEncoding("utf8")
  child.stdout.on("data", (text: string) => void (out += text))
  return {
    isServedBy: (node) => out.split("\n").includes(node),
    async end() {
      clearInterval(timer)
      forgetting.stdin.end()
      const closed = once(child, "close")
      child.stdin.end()
      await closed
      return JSON.parse(out.slice(out.indexOf("{"))) as Outcome
    },
  }
}

export interface LoadOptions {
  readonly perSecond?: number
  readonly timeoutMs?: number
  readonly forgetEveryMs?: number
}
