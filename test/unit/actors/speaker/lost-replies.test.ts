import test from "ava"
import { reachableCondition } from "../../../../decisions/service-conditions.ts"
import { put, speaker } from "../../../support/speaker/harness.ts"

test("the leader of an unreachable Service counts the requests of partial reports", async (t) => {
  const it = await speaker({ gossip: "off" })
  t.teardown(() => it.system.stop())
  const conditions = { [reachableCondition.type]: { status: "False", reason: "NoReply", message: "" } } as const
  await it.change((cluster) => put(cluster, "web", "192.0.2.10", { conditions }))
  const counted = (count: number) => ({
    requestsReceived: { "192.0.2.10": count },
    responsesSent: { "192.0.2.10": count },
  })
  // The second report has no news for the diagnosis. The partial one is then merged into it.
  await it.layer2Report(counted(1))
  await it.layer2Report({ ...counted(1), gratuitousSent: { "192.0.2.10": 1 } })
  await it.pass(15_000)
  await it.layer2Report({ ...counted(9), isPartial: true })
  await it.pass(30_000)
  t.like(it.cluster.serviceReports.at(-1)?.findings, [{ reason: "RepliesLost" }])
})
