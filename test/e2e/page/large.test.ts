import { objectSet } from "../../../admin/manifests/objects.ts"
import { pictureOf } from "../../../ui/model/picture-of.ts"
import { startPictures } from "../../../ui/web/pictures.ts"
import { serveDashboard } from "../../../ui/web/server.ts"
import type { JsonObject } from "../../../kubernetes/client/json.ts"
import { labTest } from "../../support/lab/support.ts"
import { noContent } from "../../support/dashboard/no-content.ts"
import { open, startBrowser, workMeter } from "./browser.ts"

const test = labTest("chromium")

const home = "metallb-system"
const nodes = Array.from({ length: 100 }, (_, i) => `node-${String(i + 1).padStart(3, "0")}`)
const hostile = "<img src=x onerror=alert(1)>"

/** 10,000 Services on 100 nodes, as an API server gives them. */
function* largeCluster(): Iterable<JsonObject> {
  const spec = { addresses: ["10.2.0.0/16"] }
  yield { apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata: { name: "office", namespace: home }, spec }
  for (const [i, name] of nodes.entries()) {
    const address = { type: "InternalIP", address: `10.1.0.${i + 1}` }
    yield { apiVersion: "v1", kind: "Node", metadata: { name }, status: { addresses: [address] } }
    yield {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: `speaker-${name}`, namespace: home, labels: { component: "speaker" } },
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
  metadata: { name: `l2-${service}`, namespace: home },
  status: { node, serviceName: `service-${service}`, serviceNamespace: "default" },
})

const changes = 5
const frames = 20
/** As somebody does who is in a hurry. */
const pixelsAFrame = 800

test("10,000 Services on 100 nodes are seen within 2 s, a change within 200 ms, and scrolling does not stutter", async (t) => {
  t.timeout(120_000)
  const objects = new Map(objectSet(largeCluster(), home))
  const around = { answering: new Map(), subnets: new Map(nodes.map((name) => [name, ["10.1.0.0/24"]])) }
  const pictures = startPictures(() =>
    pictureOf(objects, { cluster: "large", home, loadBalancerClass: "", atMs: 0, unread: [], ...around }),
  )
  pictures.touch()
  const [dashboard, browser] = [
    await serveDashboard({ ...noContent, picture: pictures.after }, 0),
    await startBrowser(),
  ]
  const faults: string[] = []
  try {
    await pictures.after("")
    const page = await open(browser, "about:blank", faults)
    const worked = await workMeter(page)
    const beforeMs = (await worked()).all
    await page.goto(dashboard.address)
    await page.locator("[data-node=node-100]").waitFor()
    const openingMs = (await worked()).all - beforeMs
    await page.getByText("1 of 10,000 Services not reachable").waitFor()
    await page.getByText(hostile).waitFor()
    t.is(await page.locator("main img").count(), 0)

    await page.goto(`${dashboard.address.split("#")[0]}#/services?service-4242`)
    const row = page.getByRole("row").filter({ hasText: "default/service-4242" })
    await row.waitFor()
    const changedMs = (await worked()).all
    for (const node of nodes.slice(50, 50 + changes)) {
      objects.set(`ServiceL2Status ${home}/l2-4242`, answeredBy(4242, node))
      pictures.touch()
      await row.filter({ hasText: node }).waitFor()
    }
    const changeMs = ((await worked()).all - changedMs) / changes
    await page.goto(`${dashboard.address.split("#")[0]}#/services`)
    const rows = page.getByRole("table")
    await page.getByText("default/service-0", { exact: true }).waitFor()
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
    await page.getByText("default/service-9999", { exact: true }).waitFor()
    const longestMs = Math.max(...frameMs)

    const work = {
      "the first picture": openingMs,
      "a change": changeMs,
      "the longest frame while scrolling": longestMs,
    }
    for (const [what, ms] of Object.entries(work)) t.log(`${what}: ${ms.toFixed(0)} ms of work`)
    t.true(openingMs < 2_000)
    t.true(changeMs < 200)
    t.true(frameMs.filter((ms) => ms > 50).length <= 1, "the garbage collector may come once")
    t.deepEqual(faults, [])
  } finally {
    pictures.stop()
    await browser.close()
    await dashboard.close()
  }
})
