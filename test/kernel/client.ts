import { spawn } from "node:child_process"
import { createInterface } from "node:readline"
import { curlFromClient } from "../../lab/client.ts"
import type { LabLayout } from "../../lab/layout.ts"
import { pollUntil } from "../../lab/wait.ts"

/** Returns the node that serves each address with the client's current neighbor cache, or "none". */
export function servingNodes(layout: LabLayout, ips: readonly string[]): Promise<string[]> {
  return Promise.all(ips.map(async (ip) => /^node-\d+/.exec((await curlFromClient(layout, ip, 3)).text)?.[0] ?? "none"))
}

const pingIntervalMs = 20
/** An outage is over after this many replies. */
const recoveryReplies = 100

/**
 * Pings each address from the client while `disturb` runs, and until the replies have resumed.
 * Returns the longest gap between two replies of one address, in milliseconds.
 * @throws if an address does not answer within 30 seconds.
 */
export async function measureOutageMs(
  layout: LabLayout,
  ips: readonly string[],
  disturb: () => Promise<unknown>,
): Promise<number> {
  const pings = ips.map((ip) => {
    const ping = ["ping", "-nD", "-i", String(pingIntervalMs / 1000), ip]
    const child = spawn("ip", ["netns", "exec", layout.client.namespace, ...ping])
    const repliesMs: number[] = []
    createInterface({ input: child.stdout }).on("line", (line) => {
      const reply = /^\[([\d.]+)\] \d+ bytes from/.exec(line)
      if (reply) repliesMs.push(Number(reply[1]) * 1000)
    })
    return { ip, child, repliesMs }
  })

  const awaitReplies = async (count: number) => {
    const sinceMs = Date.now()
    for (const { ip, repliesMs } of pings)
      await pollUntil(
        `waiting for replies from ${ip}`,
        30_000,
        async () => repliesMs.filter((ms) => ms > sinceMs).length >= count,
      )
  }

  try {
    await awaitReplies(1)
    await disturb()
    await awaitReplies(recoveryReplies)
    return Math.round(
      Math.max(...pings.flatMap(({ repliesMs }) => repliesMs.map((ms, i) => ms - (repliesMs[i - 1] ?? ms)))),
    )
  } finally {
    for (const { child } of pings) child.kill()
  }
}
