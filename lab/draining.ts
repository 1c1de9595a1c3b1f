import { setTimeout } from "node:timers/promises"
import { fetchSpeakerStatus, requestDrain } from "../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../command/admin/connect/local-labs.ts"
import { waitForArpReply, waitForNodeReply } from "./actions.ts"
import type { TestLab } from "./lab.ts"
import { locateProgram } from "./programs.ts"
import { runProgram } from "./run.ts"
import { trafficInNamespace } from "../command/admin/chaos/namespace.ts"
import { pollUntil } from "./wait.ts"
import { noDebugSignalFlag } from "../common/debug-signal.ts"

/** Returns true if the kernel accepts the tables of connection draining. It tries them in a temporary network namespace. */
export const canDrainConnections = async (): Promise<boolean> =>
  (await runProgram("unshare", ["--net", process.execPath, noDebugSignalFlag, locateProgram("pass-trial")])).code === 0

/** Drains and undrains the node that announces `ip`, while a client holds connections open. */
export async function moveWithConnections(lab: TestLab, ip: string): Promise<{ to: string; broken: number }> {
  const sockets = lab.layout.nodes.flatMap(({ name }) =>
    lab.processes.isRunning(name) ? getDebugSocketPath(lab.layout, name) : [],
  )
  await pollUntil("waiting for connection draining to be active", 15_000, async () => {
    const statuses = await Promise.all(sockets.map((socket) => fetchSpeakerStatus(socket)))
    return statuses.every((status) => status?.draining?.links[0]?.reachable === sockets.length - 1)
  })
  const from = await waitForArpReply(lab, ip)
  const socket = getDebugSocketPath(lab.layout, from)
  const traffic = await trafficInNamespace(lab.layout.client.namespace)([{ ip, port: 80 }])
  const move = async () => {
    await requestDrain(socket, "drain", false)
    const to = await waitForArpReply(lab, ip, { not: from })
    // Each connection sends twice meanwhile.
    await setTimeout(1_000)
    await requestDrain(socket, "undo", false)
    await waitForNodeReply(lab, ip, from)
    return to
  }
  const moved = move()
  await moved.catch(() => undefined)
  const [report] = await traffic.stop()
  return { to: await moved, broken: report?.broken ?? Number.NaN }
}
