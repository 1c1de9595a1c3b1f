import test, { type ExecutionContext } from "ava"
import { fetchSpeakerStatus } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import * as actions from "../../../lab/actions.ts"
import { getTestLabNode, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"

/** Each experiment needs its own lab: a cut link holds the leader down, and only gossip tells the others when that ends. */
async function startLabWithService(t: ExecutionContext, name: string) {
  const lab = await startTestLab(
    createLabLayout(`${name}${process.pid}`, 3),
    { report: () => undefined },
    { isSimulated: true, speakerFlags: ["--detection-time=200ms"] },
  )
  t.teardown(() => lab.stop())
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  const ip = await actions.addService(lab, "web")
  return { lab, ip, leader: getTestLabNode(lab.layout, await actions.waitForArpReply(lab, ip)) }
}

test.serial("a link can be cut on the simulated network", async (t) => {
  const { lab, ip, leader } = await startLabWithService(t, "link")
  await lab.network.cutLink(leader, true)
  t.not(await actions.waitForArpReply(lab, ip), leader.name)
  await lab.network.cutLink(leader, false)
  await actions.waitForNodeReply(lab, ip, leader.name)
})

test.serial("gossip can be cut on the simulated network", async (t) => {
  const { lab, ip, leader } = await startLabWithService(t, "gossip")
  const observer = getDebugSocketPath(lab.layout, leader.name === "node-1" ? "node-2" : "node-1")
  await lab.network.cutGossip(leader, true)
  await pollUntil("waiting for gossip to suspect the leader", 30_000, async () => {
    const gossip = (await fetchSpeakerStatus(observer).catch(() => undefined))?.gossip
    return (
      typeof gossip === "object" && gossip.members.some(({ name, state }) => name === leader.name && state !== "alive")
    )
  })
  t.is(await actions.waitForNodeReply(lab, ip, leader.name), leader.name)
})
