import { createKubernetesObjectMap } from "../../../admin/manifests/objects.ts"
import { buildClusterViewModel } from "../../../ui/model/build-view-model.ts"
import { startDashboardUpdatePublisher } from "../../../ui/web/updates.ts"
import { serveDashboard } from "../../../ui/web/server.ts"
import type { JsonObject } from "../../../kubernetes/client/json.ts"
import { labTest } from "../../support/lab/support.ts"
import { noContent } from "../../support/dashboard/no-content.ts"
import { accessibilityViolations, open, screenshot, startBrowser, workMeter } from "./browser.ts"
import { toTimelineEvents } from "../../../ui/model/events.ts"
import { productionHistory, productionModel } from "../../support/dashboard/production.ts"

const test = labTest("chromium")

const installNamespace = "metallb-system"
const nodes = Array.from({ length: 100 }, (_, i) => `node-${String(i + 1).padStart(3, "0")}`)
const hostile = "<img src=x onerror=alert(1)>"

/** Yields the API objects of 10,000 Services on 100 nodes. */
function* largeCluster(): Iterable<JsonObject> {
  const spec = { addresses: ["10.2.0.0/16"] }
  yield {
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "office", namespace: installNamespace },
    spec,
  }
  for (const [i, name] of nodes.entries()) {
    const address = { type: "InternalIP", address: `10.1.0.${i + 1}` }
    yield { apiVersion: "v1", kind: "Node", metadata: { name }, status: { addresses: [address] } }
    yield {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `speaker-${name}`, namespace: installNamespace, labels: { component: "speaker" } },
      spec: { nodeName: name },
      status: { phase: "Running", conditions: [{ type: "Ready", status: "True" }] },
    }
  }
  for (let i = 0; i < 10_000; i++) {
    yield {
      apiVersion: "v1",
      kind: "Service",
      metadata: { name: `service-${i}`, namespace: "default" },
      spec: { type: "LoadBalancer" },
      status:
        i === 0
          ? { conditions: [{ type: "troupe.dev/AddressAssigned", status: "False", message: hostile }] }
          : { loadBalancer: { ingress: [{ ip: `10.2.${i >> 8}.${i & 255}` }] } },
    }
    if (i > 0) yield answeredBy(i, nodes[i % nodes.length] ?? "")
  }
}

const answeredBy = (service: number, node: string): JsonObject => ({
  apiVersion: "metallb.io/v1beta1",
  kind: "ServiceL2Status",
  metadata: { name: `l2-${service}`, namespace: installNamespace },
  status: { node, serviceName: `service-${service}`, serviceNamespace: "default" },
})

const changes = 5
const frames = 20
/** Fast scrolling. */
const pixelsAFrame = 800

test("10,000 Services on 100 nodes render within 2 s, a change within 200 ms, and scrolling is smooth", async (t) => {
  t.timeout(120_000)
  const objects = new Map(createKubernetesObjectMap(largeCluster(), installNamespace))
  const around = { answering: new Map(), subnets: new Map(nodes.map((name) => [name, ["10.1.0.0/24"]])) }
  const updates = startDashboardUpdatePublisher(() =>
    buildClusterViewModel(objects, { cluster: "large", installNamespace, loadBalancerClass: "", atMs: 0, ...around }),
  )
  updates.touch()
  const [dashboard, browser] = [await serveDashboard({ ...noContent, model: updates.after }, 0), await startBrowser()]
  const pageErrors: string[] = []
  try {
    await updates.after("")
    const page = await open(browser, "about:blank", pageErrors)
    const worked = await workMeter(page)
    const beforeMs = (await worked()).all
    await page.goto(dashboard.address)
    await page.locator("[data-node=node-100]").waitFor()
    const openingMs = (await worked()).all - beforeMs
    await page.getByText("9,999/10,000 Services announced").waitFor()
    await page.getByText(hostile).waitFor()
    t.is(await page.locator("main img").count(), 0)

    await page.goto(`${dashboard.address.split("#")[0]}#/services?service-4242`)
    const row = page.getByRole("row").filter({ hasText: "service-4242" })
    await row.waitFor()
    const changedMs = (await worked()).all
    for (const node of nodes.slice(50, 50 + changes)) {
      objects.set(`ServiceL2Status ${installNamespace}/l2-4242`, answeredBy(4242, node))
      updates.touch()
      await row.filter({ hasText: node }).waitFor()
    }
    const changeMs = ((await worked()).all - changedMs) / changes
    await page.goto(`${dashboard.address.split("#")[0]}#/services`)
    const rows = page.getByRole("table")
    await page.getByText("service-0", { exact: true }).waitFor()
    const frameMs: number[] = []
    for (let i = 1; i <= frames; i++) {
      const frameBeganMs = (await worked()).page
      // A frame is drawn between two calls of `requestAnimationFrame`.
      await rows.evaluate(async (table, top) => {
        table.scrollTop = top
        for (let drawn = 0; drawn < 2; drawn++) await new Promise(requestAnimationFrame)
      }, i * pixelsAFrame)
      frameMs.push((await worked()).page - frameBeganMs)
    }
    await rows.evaluate((table) => table.scrollTo(0, table.scrollHeight))
    await page.getByText("service-9999", { exact: true }).waitFor()
    const maxMs = Math.max(...frameMs)

    const work = {
      "the first model": openingMs,
      "a change": changeMs,
      "the longest frame while scrolling": maxMs,
    }
    for (const [what, ms] of Object.entries(work)) t.log(`${what}: ${ms.toFixed(0)} ms of work`)
    t.true(openingMs < 2_000)
    t.true(changeMs < 200)
    t.true(frameMs.filter((ms) => ms > 50).length <= 1, "the garbage collector may come once")
    t.deepEqual(pageErrors, [])
  } finally {
    updates.stop()
    await browser.close()
    await dashboard.close()
  }
})

test("with 150 Services, the problems and all 12 nodes fit the first screen, and every view is accessible", async (t) => {
  t.timeout(180_000)
  let model = productionModel()
  const updates = startDashboardUpdatePublisher(() => model)
  updates.touch()
  const events = toTimelineEvents(productionHistory).toReversed()
  const past = () => ({ events, count: events.length, errors: [] })
  const dashboard = await serveDashboard({ ...noContent, model: updates.after, past }, 0)
  const browser = await startBrowser()
  t.teardown(async () => {
    updates.stop()
    await browser.close()
    await dashboard.close()
  })
  const pageErrors: string[] = []
  const page = await open(browser, dashboard.address, pageErrors)
  await page.getByRole("banner").getByText("19/24 BGP sessions up").waitFor()
  const edges = (selector: string) =>
    page.locator(selector).evaluateAll((all) => all.map((one) => one.getBoundingClientRect().bottom))
  t.is((await edges("[data-node]")).filter((bottom) => bottom < 720).length, 12)
  t.is(new Set(await edges("[data-router]")).size, 1, "the routers are side by side")
  await screenshot(page, "dashboard-cluster")

  const held = model.services.filter(({ layer2 }) => layer2.includes("worker-02"))
  await page
    .locator("[data-node=worker-02]")
    .getByRole("button", { name: `${held.length} layer 2 addresses` })
    .click()
  t.is(await page.locator("[data-ip]").count(), held.length)
  model = {
    ...model,
    services: model.services.map((one) => (held.includes(one) ? { ...one, layer2: ["worker-03"] } : one)),
  }
  updates.touch()

  for (const [view, text] of [
    ["Map", `${held.length} Services moved from worker-02`],
    ["Services", "kafka-broker-external-2"],
    ["Pools", "13 free"],
    ["Sessions", "connection refused"],
    ["Timeline", "9 addresses failed over from worker-07"],
  ] as const) {
    await page.getByRole("navigation").getByRole("link", { name: view }).click()
    await page.getByText(text).first().waitFor()
    if (view === "Pools") t.is(await page.getByText("full", { exact: true }).count(), 1)
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme })
      t.deepEqual(await accessibilityViolations(page), [], `${view}, ${colorScheme}`)
    }
  }
  t.deepEqual(pageErrors, [])
})
