import test from "ava"
import { fetchSpeakerStatus } from "../../../admin/connect/debug-client.ts"
import { getTestLabDebugSocketPath } from "../../../admin/connect/local-labs.ts"
import * as actions from "../../../lab/actions.ts"
import { getTestLabNode, startTestLab } from "../../../lab/lab.ts"
import { createTestLabTopology } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"

test("links and gossip can be cut on the simulated network", async (t) => {
  const lab = await startTestLab(
    createTestLabTopology(`cut${process.pid}`, 3),
    { report: () => undefined },
    { isSimulated: true },
  )
  t.teardown(() => lab.stop())
  await actions.applyTestLabMetalLbResources(lab)
  await actions.waitForGossipConvergence(lab)
  const ip = await actions.createTestLabService(lab, "web")
  const leader = getTestLabNode(lab.layout, await actions.waitForArpReply(lab, ip))

  await lab.network.cutLink(leader, true)
  const successor = await actions.waitForArpReply(lab, ip)
  t.not(successor, leader.name)
  await lab.network.cutLink(leader, false)
  await actions.waitForArpReplyFromNode(lab, ip, leader.name)

  await lab.network.cutGossip(leader, true)
  await pollUntil("waiting for gossip to suspect the leader", 30_000, async () => {
    const gossip = (await fetchSpeakerStatus(getTestLabDebugSocketPath(lab.layout, successor)))?.gossip
    return (
      typeof gossip === "object" && gossip.members.some(({ name, state }) => name === leader.name && state !== "alive")
    )
  })
  await actions.waitForArpReplyFromNode(lab, ip, leader.name)
})
