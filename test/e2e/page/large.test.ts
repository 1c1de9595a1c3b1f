import type { ViewModelUpdate } from "../../../command/ui/model/view-model.ts"
import { startViewModelUpdates } from "../../../command/ui/web/updates.ts"
import { serveDashboard } from "../../../command/ui/web/server.ts"
import { labTest } from "../../support/lab/support.ts"
import { noContent } from "../../support/dashboard/no-content.ts"
import { accessibilityViolations, open, screenshot, startBrowser, workMeter } from "../../support/browser/chromium.ts"
import { hostileMessage, scrollAndDraw, serveLargeClusterDashboard } from "../../support/browser/large-cluster.ts"
import { toTimelineEvents } from "../../../command/ui/model/events.ts"
import { productionHistory, productionModel } from "../../support/dashboard/production.ts"

const test = labTest("chromium")
const longPool = "datacenter-north-public"

// This test counts the work of a change and of a frame. Their time varies too much for a test.
test("10,000 Services on 100 nodes render within 2 s, and a change or a scroll redraws only what it must", async (t) => {
  t.timeout(120_000)
  const [dashboard, browser] = [await serveLargeClusterDashboard(), await startBrowser()]
  t.teardown(async () => {
    await browser.close()
    await dashboard.close()
  })
  const pageErrors: string[] = []
  const page = await open(browser, "about:blank", pageErrors)
  const worked = await workMeter(page)
  const beforeMs = (await worked()).all
  await page.goto(dashboard.address)
  await page.locator("[data-node=node-100]").waitFor()
  const openingMs = (await worked()).all - beforeMs
  t.true(openingMs < 2_000, `the first render takes ${openingMs.toFixed(0)} ms of CPU time`)
  await page.getByText("9,999/10,000 Services announced").waitFor()

  await page.goto(dashboard.servicesUrl)
  await page.getByText("service-0", { exact: true }).waitFor()
  await page.getByText(hostileMessage).waitFor()
  t.is(await page.locator("main img").count(), 0)
  const table = await page.getByRole("table").evaluateHandle((element) => element)
  await scrollAndDraw(table, 8_000)
  /** The text of each DOM node that was added or changed in the table. */
  const redrawn = await table.evaluateHandle((element) => {
    const texts: string[] = []
    new MutationObserver((records) => {
      for (const { type, target, addedNodes } of records)
        for (const node of type === "characterData" ? [target] : Array.from(addedNodes))
          texts.push(node.textContent ?? "")
    }).observe(element, { subtree: true, childList: true, characterData: true })
    return texts
  })
  const takeRedrawn = () => redrawn.evaluate((texts) => texts.splice(0))

  const rows = page.getByRole("row")
  const service = Number(
    await rows
      .nth(20)
      .getByRole("link")
      .evaluate(({ textContent }) => textContent?.split("-")[1]),
  )
  // While nothing changes, the server answers each poll without content.
  const response = page.waitForResponse((one) => one.url().includes("model?known=") && one.status() === 200)
  dashboard.moveService(service, "node-100")
  await rows.nth(20).filter({ hasText: "node-100" }).waitFor()
  const { services } = (await (await response).json()) as ViewModelUpdate
  t.deepEqual(
    services.map(({ key }) => key),
    [`default/service-${service}`],
  )
  t.deepEqual(await takeRedrawn(), ["node-100"])

  await scrollAndDraw(table, 8_800)
  t.is((await takeRedrawn()).length, 20, "800 pixels are 20 new rows")
  t.true((await rows.count()) <= 50)
  await table.evaluate((element) => element.scrollTo(0, element.scrollHeight))
  await page.getByText("service-9999", { exact: true }).waitFor()
  await rows.last().click({ position: { x: 5, y: 5 } })
  await page.waitForURL(/services\/default\/service-9999$/)
  t.deepEqual(pageErrors, [])
})

test("with 150 Services, the problems and all 12 nodes fit the first screen, and every view is accessible", async (t) => {
  t.timeout(180_000)
  let model = productionModel()
  const updates = startViewModelUpdates(() => model)
  updates.touch()
  const events = toTimelineEvents(productionHistory).toReversed()
  let hasRecords = true
  const past = () => ({ events, count: events.length, errors: [], hasRecords })
  const dashboard = await serveDashboard({ ...noContent, model: updates.after, past }, 0)
  const browser = await startBrowser()
  t.teardown(async () => {
    await browser.close()
    updates.stop()
    await dashboard.close()
  })
  const pageErrors: string[] = []
  const page = await open(browser, dashboard.address, pageErrors)
  await page.getByRole("banner").getByText("19/24 BGP sessions up").waitFor()
  const edges = (selector: string) =>
    page.locator(selector).evaluateAll((all) => all.map((one) => one.getBoundingClientRect().bottom))
  t.is((await edges("[data-node]")).filter((bottom) => bottom < 720).length, 12)
  await page.getByText("9 addresses failed over from worker-07").waitFor()
  await page.locator(".lines path").first().waitFor({ state: "attached" })
  t.deepEqual([await page.locator(".lines .up").count(), await page.locator(".lines .down").count()], [19, 5])
  await screenshot(page, "dashboard-cluster")

  const held = model.services.filter(({ layer2 }) => layer2.includes("worker-02"))
  const barWidth = async (node: string) =>
    (await page.locator(`[data-node=${node}] i.layer2`).boundingBox())?.width ?? 0
  t.is(
    Math.round((13 * (await barWidth("worker-02"))) / (await barWidth("worker-01"))),
    held.length,
    "worker-01 has 13",
  )
  const router = page.locator("[data-router=tor-b]")
  await router.getByRole("button", { name: "50 BGP addresses" }).click()
  t.is(await page.locator("[data-ip]").count(), 50)
  model = {
    ...model,
    services: model.services
      .map((one) => (held.includes(one) ? { ...one, layer2: ["worker-03"] } : one))
      .map((one) => (one.pool === "office" ? { ...one, pool: longPool } : one)),
    sessions: model.sessions.map((one) => (one.router === "tor-b" ? { ...one, up: false } : one)),
  }
  hasRecords = false
  updates.touch()
  await router.getByText("No BGP addresses").waitFor()

  for (const [view, text] of [
    ["Map", `${held.length} Services moved from worker-02`],
    ["Services", "kafka-broker-external-2"],
    ["Pools", "13 free"],
    ["Sessions", "connection refused"],
    ["Timeline", "9 addresses failed over from worker-07"],
  ] as const) {
    await page.getByRole("navigation").getByRole("link", { name: view }).click()
    await page.getByText(text).first().waitFor()
    if (view === "Services") {
      const cell = await page.getByText(longPool).first().boundingBox()
      t.true((cell?.height ?? 40) < 20, "the pool's name fits on one line")
    }
    if (view === "Pools") t.is(await page.getByText("full", { exact: true }).count(), 1)
    for (const colorScheme of ["dark", "light"] as const) {
      await page.emulateMedia({ colorScheme })
      t.deepEqual(await accessibilityViolations(page), [], `${view}, ${colorScheme}`)
    }
  }
  t.deepEqual(pageErrors, [])
})
