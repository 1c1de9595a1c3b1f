import * as actions from "../../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, withoutStandIn } from "../../support/lab/support.ts"

const test = labTest("arping")

test("arping gets exactly one MAC for each address; after kill -9 of the leader's speaker it gets the successor's", async (t) => {
  t.timeout(180_000)
  const lab = await startTestLab(
    createLabLayout(`arping${process.pid}`, 3),
    { report: () => undefined },
    withoutStandIn,
  )
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)

    const leaders = new Map<string, string>()
    for (const name of ["web", "mail", "files"]) {
      const ip = await actions.addService(lab, name)
      const leader = await actions.waitForArpReply(lab, ip)
      // Each of three broadcasts gets one reply, all from the same node.
      t.deepEqual(await arping(lab, ip, 3), [leader, leader, leader], ip)
      leaders.set(ip, leader)
    }

    const victim = [...leaders.values()][0] ?? ""
    await lab.processes.kill(victim)
    for (const [ip, leader] of leaders) {
      const answers = await pollUntil(`waiting for one answer for ${ip}`, 30_000, async () => {
        const got = await arping(lab, ip, 3)
        return got.length === 3 ? got : undefined
      })
      t.is(new Set(answers).size, 1, `${ip}: ${answers.join(", ")}`)
      if (leader === victim) t.not(answers[0], victim, `${ip} moved`)
      else t.is(answers[0], leader, `${ip} stayed`)
    }
  } finally {
    await lab.stop()
  }
})

/** Sends `count` broadcast requests, and returns the node of each reply. */
async function arping(lab: TestLab, ip: string, count: number): Promise<string[]> {
  const command = [
    "netns",
    "exec",
    lab.layout.client.namespace,
    "arping",
    "-i",
    "eth0",
    "-c",
    `${count}`,
    "-W",
    "0.2",
    ip,
  ]
  const { out } = await runProgram("ip", command)
  return [...out.matchAll(/from ([0-9a-f:]{17})/g)].map(([, mac = ""]) => lab.macs.get(mac) ?? mac)
}
