import test from "ava"
import type { ConfigurationCondition } from "../../../../config/cluster-api.ts"
import { summarizeConditions } from "../../../../kubernetes/client/writers/configuration-state.ts"
import { asArray, getObjectAt, asString } from "../../../../common/json.ts"
import type { EmbeddedApi } from "../../../../lab/api-server/index.ts"
import { custom, customPath, embeddedCluster, ours, send } from "../../../support/kubernetes/client/embedded-cluster.ts"
import type { ConfigResources } from "../../../../config/objects.ts"
import { ip } from "../../../support/arp/frames.ts"
import { until } from "../../../support/until.ts"

const fine: ConfigurationCondition = { status: "True", reason: "Reconciled", message: "" }
const wrong: ConfigurationCondition = {
  status: "False",
  reason: "ConfigurationError",
  message: "configuration error: missing local ASN",
}
const state = (server: EmbeddedApi, name: string) =>
  server.objects.get("metallb.io/v1beta1", "ConfigurationState", name, ours)
const verdict = (server: EmbeddedApi, name: string) => asString(getObjectAt(state(server, name), "status")["result"])
const conditionIn = (server: EmbeddedApi, name: string) =>
  getObjectAt(asArray(getObjectAt(state(server, name), "status")["conditions"])[0])

test("a speaker's ConfigurationState has its labels, its Pod as owner, its own field manager and the summary", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  const own = pod("speaker-x")
  const { api } = await client("speaker-x")
  api.reportConfiguration({ component: "speaker", nodeName: "node-1", condition: wrong })
  await until(() => verdict(server, "speaker-node-1") === "Invalid", "the verdict")
  const found = state(server, "speaker-node-1")
  t.deepEqual(found?.metadata.labels, {
    "metallb.io/component-type": "speaker",
    "metallb.io/node-name": "node-1",
  })
  t.deepEqual(getObjectAt(found, "metadata")["ownerReferences"], [
    { apiVersion: "v1", kind: "Pod", name: "speaker-x", uid: own.metadata.uid },
  ])
  t.like(conditionIn(server, "speaker-node-1"), { type: "configReconcilerValid", ...wrong })
  t.is(getObjectAt(found, "status")["errorSummary"], "configuration error: missing local ASN")
  const applied = found?.metadata.managedFields?.filter(({ operation }) => operation === "Apply")
  t.like(applied?.[0], { manager: "configReconciler", subresource: "status" })

  api.reportConfiguration({ component: "speaker", nodeName: "node-1", condition: fine })
  await until(() => verdict(server, "speaker-node-1") === "Valid", "the new verdict")
  t.is(asString(getObjectAt(state(server, "speaker-node-1"), "status")["errorSummary"]), "")
  t.like(conditionIn(server, "speaker-node-1"), { status: "True", reason: "Reconciled", message: "" })
})

test("the controller learns a speaker's gateways from its ConfigurationState", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const [speaker, controller] = [await client(), await client()]
  let known = ""
  controller.api.watch(
    { configuration: true },
    { configuration: ({ gateways }) => void (known = JSON.stringify(gateways ?? [])), synced() {} },
  )
  const report = { component: "speaker", nodeName: "node-1", condition: fine } as const
  speaker.api.reportConfiguration({ ...report, gateways: ["192.0.2.1"] })
  await until(() => known.includes("192.0.2.1"), "the gateway")
  t.deepEqual(JSON.parse(known), [{ node: "node-1", addresses: ["192.0.2.1"] }])
  t.is(state(server, "speaker-node-1")?.metadata.annotations, undefined)
  speaker.api.reportConfiguration({ ...report, gateways: [] })
  await until(() => known === "[]", "no gateway")
})

test("the controller learns of other hosts from a speaker's ConfigurationState, and of the API server's address", async (t) => {
  const { client } = await embeddedCluster(t)
  const [speaker, controller] = [await client(), await client()]
  let known: ConfigResources | undefined
  controller.api.watch({ configuration: true }, { configuration: (all) => void (known = all), synced() {} })
  const otherHosts = new Map([[ip("2001:db8::5"), "02:00:00:00:00:99"]])
  speaker.api.reportOtherHosts(otherHosts, "node-1")
  await until(() => known?.gateways !== undefined, "the host")
  t.like(known, { gateways: [{ node: "node-1", otherHosts }], apiAddresses: ["127.0.0.1"] })
  speaker.api.reportOtherHosts(new Map(), "node-1")
  await until(() => known?.gateways === undefined, "no host")
})

test("a deleted or edited object is restored", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const { api } = await client()
  api.reportConfiguration({ component: "controller", condition: wrong })
  await until(() => verdict(server, "controller") === "Invalid", "the verdict")
  const before = state(server, "controller")

  server.objects.delete("metallb.io/v1beta1", "ConfigurationState", "controller", ours)
  await until(() => verdict(server, "controller") === "Invalid", "made again")
  t.not(state(server, "controller")?.metadata.uid, before?.metadata.uid)
  t.like(conditionIn(server, "controller"), { type: "poolReconcilerValid", ...wrong })

  const at = customPath("configurationstates", "controller")
  await send(server, "PATCH", `${at}/status`, { status: { result: "Valid", errorSummary: null, conditions: [] } })
  await until(() => verdict(server, "controller") === "Invalid", "the verdict repaired")
  await until(() => conditionIn(server, "controller")["type"] === "poolReconcilerValid", "the condition repaired")

  await send(server, "PATCH", at, { metadata: { labels: { "metallb.io/component-type": "speaker", theirs: "kept" } } })
  await until(
    () => state(server, "controller")?.metadata.labels?.["metallb.io/component-type"] === "controller",
    "the label repaired",
  )
  t.is(state(server, "controller")?.metadata.labels?.["theirs"], "kept")
})

test("foreign conditions are kept and count in the summary", async (t) => {
  const { server, client } = await embeddedCluster(t)
  const { api } = await client()
  api.reportConfiguration({ component: "controller", condition: fine })
  await until(() => verdict(server, "controller") === "Valid", "the verdict")

  const theirs = {
    type: "otherReconcilerValid",
    status: "False",
    reason: "ConfigurationError",
    message: "theirs",
    lastTransitionTime: "2026-01-01T00:00:00Z",
  }
  await send(
    server,
    "PATCH",
    `${customPath("configurationstates", "controller")}/status?fieldManager=other`,
    {
      apiVersion: "metallb.io/v1beta1",
      kind: "ConfigurationState",
      metadata: { name: "controller", namespace: ours },
      status: { conditions: [theirs] },
    },
    "application/apply-patch+yaml",
  )
  await until(() => verdict(server, "controller") === "Invalid", "both counted")
  t.is(getObjectAt(state(server, "controller"), "status")["errorSummary"], "theirs")

  api.reportConfiguration({ component: "controller", condition: wrong })
  const summary = () => asString(getObjectAt(state(server, "controller"), "status")["errorSummary"])
  await until(() => summary().split("\n").length === 2, "both messages")
  t.deepEqual(summary().split("\n").sort(), [wrong.message, "theirs"].sort())
})

test("the object is written despite failures, and not after the desired state is discarded", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  pod("controller-x")
  const { api } = await client("controller-x")
  server.chaos.errorRate = 0.4
  api.reportConfiguration({ component: "controller", condition: fine })
  for (let i = 0; i < 5; i++) api.reportConfiguration({ component: "controller", condition: i % 2 ? fine : wrong })
  await until(() => verdict(server, "controller") === "Invalid", "the final result")
  server.chaos.errorRate = 0
  await until(() => api.writeCounts().configurationstates.delayed === 0, "nothing left to do")
  t.is(custom(server, "ConfigurationState").length, 1)
  api.clearDesiredState()
  server.objects.delete("metallb.io/v1beta1", "ConfigurationState", "controller", ours)
  server.objects.create({
    apiVersion: "v1",
    kind: "ConfigMap",
    metadata: { name: "later", namespace: ours },
  })
  // The client handles the deletion before it sees this later write.
  const { api: other } = await client()
  other.reportConfiguration({ component: "speaker", nodeName: "b", condition: fine })
  await until(() => verdict(server, "speaker-b") === "Valid", "another client's result")
  t.is(state(server, "controller"), undefined)
})

test("without the Pod the object has no owner, which is logged once", async (t) => {
  const { server, client, log } = await embeddedCluster(t)
  const { api } = await client("missing")
  api.reportConfiguration({ component: "controller", condition: fine })
  await until(() => verdict(server, "controller") === "Valid", "the verdict")
  t.is(getObjectAt(state(server, "controller"), "metadata")["ownerReferences"], undefined)
  t.is(log.lines.filter((line) => line.includes("Pod metallb-system/missing was not found")).length, 1)
})

test("a webhook-only controller maintains the object and summarizes other conditions", async (t) => {
  const { server, client, pod } = await embeddedCluster(t)
  const own = pod("reviewer")
  const { api: reviewer } = await client("reviewer")
  reviewer.keepConfigurationState()
  await until(() => verdict(server, "controller") === "Unknown", "no report yet")
  t.deepEqual(state(server, "controller")?.metadata.labels, { "metallb.io/component-type": "controller" })
  t.like(getObjectAt(state(server, "controller"), "metadata")["ownerReferences"], [{ uid: own.metadata.uid }])

  // Another writer, such as MetalLB's controller, sets only the condition.
  const at = customPath("configurationstates", "controller")
  const lastTransitionTime = "2026-07-16T15:00:00Z"
  const condition = { type: "poolReconcilerValid", ...wrong, lastTransitionTime }
  await send(server, "PATCH", `${at}/status`, { status: { conditions: [condition] } })
  await until(() => verdict(server, "controller") === "Invalid", "the verdict over it")
  t.is(getObjectAt(state(server, "controller"), "status")["errorSummary"], wrong.message)
  t.like(conditionIn(server, "controller"), condition)

  server.objects.delete("metallb.io/v1beta1", "ConfigurationState", "controller", ours)
  await until(() => verdict(server, "controller") === "Unknown", "made again")
})

test("the summary covers all conditions", (t) => {
  const { status, reason, message } = wrong
  t.deepEqual(summarizeConditions([]), { result: "Unknown", errorSummary: "" })
  t.deepEqual(summarizeConditions([{ status: "True" }, { status: "False", reason: "UnknownError", message: "no" }]), {
    result: "Valid",
    errorSummary: "",
  })
  t.deepEqual(
    summarizeConditions([{ status, reason, message }, { status: "True" }, { status, reason, message: "second" }]),
    {
      result: "Invalid",
      errorSummary: `${message}\nsecond`,
    },
  )
})
