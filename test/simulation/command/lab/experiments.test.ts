import test from "ava"
import { fetchSpeakerStatus } from "../../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../../command/admin/connect/local-labs.ts"
import * as actions from "../../../../command/lab/actions.ts"
import { getTestLabNode, startTestLab } from "../../../../command/lab/lab.ts"
import { createLabLayout } from "../../../../command/lab/layout.ts"
import { pollUntil } from "../../../../command/lab/wait.ts"

test("links and gossip can be cut on the simulated network", async (t) => {
  const lab = await startTestLab(
    createLabLayout(`cut${process.pid}`, 3),
    { report: () => undefined },
    { isSimulated: true, speakerFlags: ["--detection-time=200ms"] },
  )
  t.teardown(() => lab.stop())
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  const ip = await actions.addService(lab, "web")
  const leader = getTestLabNode(lab.layout, await actions.waitForArpReply(lab, ip))

  await lab.network.cutLink(leader, true)
  const successor = await actions.waitForArpReply(lab, ip)
  t.not(successor, leader.name)
  await lab.network.cutLink(leader, false)
  await actions.waitForNodeReply(lab, ip, leader.name)

  await lab.network.cutGossip(leader, true)
  await pollUntil("waiting for gossip to suspect the leader", 30_000, async () => {
    const gossip = (await fetchSpeakerStatus(getDebugSocketPath(lab.layout, successor)))?.gossip
    return (
      typeof gossip === "object" && gossip.members.some(({ name, state }) => name === leader.name && state !== "alive")
    )
  })
  await actions.waitForNodeReply(lab, ip, leader.name)
})
