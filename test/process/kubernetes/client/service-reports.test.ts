// Tests reports from a speaker to the controller, through an object that the speaker owns.
import test from "ava"
import type { ServiceReport, ReceivedServiceReport } from "../../../../config/cluster-api.ts"
import { parseServiceReport } from "../../../../kubernetes/client/watch/parse/reports.ts"
import { getObjectAt } from "../../../../common/json.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { until } from "../../../support/until.ts"

const finding = { uid: "uid-1", reason: "GossipSplit", message: "two have it" } as const
const report = (...keys: readonly string[]): ServiceReport => ({
  nodeName: "node-1",
  findings: keys.map((service) => ({ service, ...finding })),
})

test("each report is delivered, and is owned by the speaker's Pod", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  pod("speaker-1")
  const speaker = await client("speaker-1")
  const controller = await client()
  const received: ReceivedServiceReport[] = []
  controller.api.watch(
    { serviceReports: true },
    { synced() {}, serviceReports: (reports) => void received.push(...reports) },
  )
  speaker.api.reportServices(report("shop/web", "shop/api"))
  await until(() => received.length === 1, "the first")
  t.like(received[0], report("shop/web", "shop/api"))
  speaker.api.reportServices(report("shop/web", "shop/api"))
  await until(() => received.length === 2, "the same again")
  t.not(received[0]?.renewed, received[1]?.renewed)
  speaker.api.reportServices(report())
  await until(() => received.length === 3, "that it is over")
  t.is(received[2]?.findings.length, 0)
  const [object] = server.objects.list("troupe.dev/v1beta1", "ServiceReport", ours)
  t.is(object?.metadata.name, "node-1")
  const [owner] = (object?.metadata.ownerReferences ?? []) as readonly unknown[]
  t.like(getObjectAt(owner), { kind: "Pod", name: "speaker-1" })
})

test("a malformed report is ignored, and so is a finding with an unknown reason", (t) => {
  const service = { namespace: "shop", name: "web", ...finding }
  const object = (spec: object) => ({ apiVersion: "troupe.dev/v1beta1", kind: "ServiceReport", spec })
  const renewTime = "2026-01-02T03:04:05.000000Z"
  t.is(parseServiceReport(object({ node: "node-1", renewTime, findings: [service] }))?.findings.length, 1)
  const newer = [{ ...service, reason: "Because" }, service]
  t.is(parseServiceReport(object({ node: "node-1", renewTime, findings: newer }))?.findings.length, 1)
  t.is(parseServiceReport(object({})), undefined)
  t.is(parseServiceReport({}), undefined)
})
