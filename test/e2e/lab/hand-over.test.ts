import { setTimeout } from "node:timers/promises"
import { load } from "../../support/lab/load.ts"
import { requestDrain, fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import {
  addService,
  applyConfiguration,
  waitForArpReply,
  waitForRoute,
  waitForConvergence,
} from "../../../lab/actions.ts"
import { setNeighborTimers } from "../../../lab/network.ts"
import { buildSpeakerPod } from "../../../lab/objects.ts"
import { getTestLabNode, startTestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { eventually } from "../../support/until.ts"
import { labTest } from "../../support/lab/support.ts"

const test = labTest()

test("no new request is lost under load when the leader is replaced, is drained, and its successor is stopped", async (t) => {
  t.timeout(240_000)
  const lab = await startTestLab(
    createLabLayout(`handover${process.pid}`, 3),
    { report: () => undefined },
    { speakerFlags: ["--assume-restart=false"] },
  )
  try {
    await applyConfiguration(lab)
    await waitForConvergence(lab)
    const [ip, routed] = [await addService(lab, "web"), `${await addService(lab, "routed", "routed")}/32`]
    const leader = await waitForArpReply(lab, ip)
    const others = lab.layout.nodes.map(({ name }) => name).filter((name) => name !== leader)
    if (lab.hasRouter) await waitForRoute(lab, routed, [leader, ...others])
    const statusOf = (node: string) => requestDrain(getDebugSocketPath(lab.layout, node), "status", false)

    // A client that keeps asking for the address would end the stand-in.
    await setNeighborTimers(lab.layout.client, "linux")
    // On a busy machine, a late response is not a failure.
    const rate = { perSecond: 100, timeoutMs: 10_000 }
    let requests = load(lab, ip, rate)
    const waitForResponseFrom = (node: string) =>
      pollUntil(`waiting for a response from ${node}`, 30_000, async () => requests.isServedBy(node))
    await waitForResponseFrom(leader)

    const pod = buildSpeakerPod(getTestLabNode(lab.layout, leader), true, 0)
    const setFinalizers = (...finalizers: readonly string[]) => {
      const metadata = { ...pod.metadata, finalizers }
      return lab.kube.apply({ ...pod, metadata })
    }
    // The watch shows a terminating Pod. About one that is gone, the speaker must ask, and it waits only 0.4 s.
    await setFinalizers("example.com/kubelet")
    await lab.kube.remove(pod)
    await setTimeout(2_500)

    process.kill(lab.processes.pid(leader) ?? Number.NaN, "SIGTERM")
    await setFinalizers()
    await pollUntil("waiting for the new speaker", 30_000, async () => lab.processes.restarts(leader) > 0)
    // No object names a node for the address now.
    await eventually(t, async (t) => {
      const { out } = await runProgram(process.execPath, [
        troupeMain,
        "get",
        "service",
        "web",
        "--lab",
        lab.layout.name,
      ])
      t.regex(out, /\nweb +Announced /)
    })
    await lab.kube.apply(pod)
    await lab.kube.status(pod)
    await waitForConvergence(lab)
    if (lab.hasRouter) await waitForRoute(lab, routed, [leader, ...others])
    const upgrade = await requests.end()
    t.deepEqual([upgrade.failures, Object.keys(upgrade.by)], [{}, [leader]], "an upgrade moves nothing")

    // From here on, the client's kernel is forced to resolve the address continuously.
    await setNeighborTimers(lab.layout.client, "short")
    requests = load(lab, ip, { ...rate, forgetEveryMs: 50 })
    await waitForResponseFrom(leader)
    await requestDrain(getDebugSocketPath(lab.layout, leader), "drain", false)
    const drained = await pollUntil("waiting for the drain", 20_000, async () => {
      const status = await statusOf(leader)
      return status.done ? status : undefined
    })
    const next = drained.services.find(({ protocol }) => protocol === "layer2")?.to ?? ""
    t.not(next, leader)
    await waitForResponseFrom(next)
    if (lab.hasRouter) {
      await waitForRoute(lab, routed, others)
      // The status can lag behind the router.
      const sessions = await pollUntil("waiting for the session in the status", 20_000, async () => {
        const all = (await fetchSpeakerStatus(getDebugSocketPath(lab.layout, leader)))?.sessions ?? []
        return all.some(({ state, prefixesSent }) => state === "established" && prefixesSent === 0) && all
      })
      t.deepEqual(
        sessions.map(({ state, prefixesSent, downs }) => [state, prefixesSent, downs]),
        [["established", 0, 0]],
      )
    }

    // Its Pod is not deleted, as in a reboot.
    process.kill(lab.processes.pid(next) ?? 0, "SIGTERM")
    const third = lab.layout.nodes.find(({ name }) => name !== leader && name !== next)?.name ?? ""
    await waitForResponseFrom(third)
    await setTimeout(500)

    const { requests: count, failed, failures, cut, maxGapMs, by } = await requests.end()
    t.log(`${count} requests, ${cut} open while it moved, longest gap ${Math.round(maxGapMs)} ms`)
    t.deepEqual([failed, failures], [0, {}])
    t.true(upgrade.requests + count >= 100, `${upgrade.requests} and ${count} requests`)
    t.deepEqual(Object.keys(by), [leader, next, third], "in this order")
  } finally {
    await lab.stop()
  }
})
