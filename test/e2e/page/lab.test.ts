import type { Page } from "playwright-core"
import { stringify } from "yaml"
import * as actions from "../../../lab/actions.ts"
import { createFaultInjector } from "../../../lab/experiments.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildLayer2Pool, systemNamespace } from "../../../lab/objects.ts"
import { getServiceIps } from "../../../lab/observe.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { runDashboard } from "../../../command/ui/web/run.ts"
import { writing } from "../../support/interop/document.ts"
import { labTest, withoutStandIn } from "../../support/lab/support.ts"
import { accessibilityViolations, open, screenshot, startBrowser } from "../../support/browser/chromium.ts"

const test = labTest("bird", "birdc", "chromium")

test("the page shows an address move with its history, explains a Service, and follows an applied plan", async (t) => {
  t.timeout(120_000)
  const name = writing ? "lab" : `page${process.pid}`
  const closed = new AbortController()
  // Start both concurrently, because each takes several seconds.
  const [lab, browser] = await Promise.all([
    startTestLab(createLabLayout(name, 3), { report: (line) => t.log(line) }, withoutStandIn),
    startBrowser(),
  ])
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const { ipv4 } = await actions.addDualStackService(lab, "web")
    for (const other of ["api", "mail"]) await actions.addDualStackService(lab, other)
    await actions.addDualStackService(lab, "shop", "routed")
    const leader = await actions.waitForArpReply(lab, ipv4)

    const address = await new Promise<string>((resolve, reject) => {
      const options = {
        lab: name,
        troupeNamespace: systemNamespace,
        port: 0,
        experiments: createFaultInjector(lab),
      }
      runDashboard(options, resolve, closed.signal).catch(reject)
    })
    const pageErrors: string[] = []
    const page = await open(browser, address, pageErrors)
    const at = (node: string) => page.locator(`[data-node=${node}] [data-ip="${ipv4}"]`)
    await at(leader).waitFor()
    await page.getByText("4/4 Services announced").waitFor()
    await page.getByText("3 of 3 BGP sessions up").waitFor()
    await page.getByRole("group", { name: "Segment 192.0.2.0/24" }).locator("[data-node]").nth(2).waitFor()

    await at(leader).click()
    await page.getByText("Standby", { exact: true }).waitFor()
    t.regex(await page.locator(".works .verdict, .works .warning").innerText(), /^Yes\b/)
    t.regex(await page.locator(".works").innerText(), /works at .* from the lab's client/)
    t.deepEqual(await accessibilityViolations(page), [])
    await screenshot(page, "dashboard-map")
    await page.keyboard.press("Escape")

    // A busy machine may be late once, but not three times.
    const late: number[] = []
    const beforeMs = Date.now()
    for (;;) {
      await page.locator(`[data-node=${leader}]`).getByRole("button", { name: "Kill speaker" }).click()
      const to = await actions.waitForArpReply(lab, ipv4, { not: leader })
      const movedMs = performance.now()
      await at(to).waitFor()
      late.push(performance.now() - movedMs)
      await page.getByText("2 of 3 BGP sessions up").waitFor()
      if ((late.at(-1) ?? 0) < 1_000 || late.length === 3) break
      lab.startSpeaker(leader)
      await actions.waitForConvergence(lab)
      // Both nodes answer until the hand-over has ended.
      await at(leader).waitFor()
      await at(to).waitFor({ state: "detached" })
      await page.getByText("3 of 3 BGP sessions up").waitFor()
    }
    t.log(`the map shows a move after ${late.map((ms) => ms.toFixed(0)).join(", ")} ms`)
    t.true(Math.min(...late) < 1_000, `the map shows the move after ${late.join(", ")} ms`)
    await page.getByText(`failed over from ${leader}`).first().waitFor()
    await page
      .getByText(/Failover of [\d.]+ to \S+ took \d+ ms/)
      .first()
      .waitFor()

    await page.keyboard.press("5")
    await at(leader).waitFor({ state: "detached" })
    await page.getByRole("slider", { name: "Moment" }).fill(String(beforeMs))
    await at(leader).waitFor()
    await screenshot(page, "dashboard-timeline")

    await page.keyboard.press("6")
    const change = buildLayer2Pool("segment", ["192.0.2.201-192.0.2.219", "2001:db8:1::200-2001:db8:1::21f"])
    await drop(page, change.map((object) => stringify(object)).join("---\n"))
    await page.getByText("1 Service would change").waitFor()
    t.deepEqual(await accessibilityViolations(page), [])
    await screenshot(page, "dashboard-plan")
    const planned = await page.locator("[data-service]").evaluateAll((all) => all.map((one) => one.dataset["service"]))
    const before = await addresses(lab)
    for (const object of change) await lab.kube.apply(object)
    const changed = await pollUntil("waiting for the addresses to change", 60_000, async () => {
      const after = await addresses(lab)
      const different = [...after].flatMap(([key, ips]) => (ips === before.get(key) ? [] : [key]))
      return different.length >= planned.length && different
    })
    t.deepEqual(changed, planned)
    t.deepEqual(pageErrors, [])
  } finally {
    closed.abort()
    await browser.close()
    await lab.stop()
  }
})

/** Simulates dropping a file on the page. */
async function drop(page: Page, text: string): Promise<void> {
  const dataTransfer = await page.evaluateHandle((content) => {
    const data = new DataTransfer()
    data.items.add(new File([content], "pools.yaml"))
    return data
  }, text)
  await page.dispatchEvent("textarea", "drop", { dataTransfer })
}

const addresses = async (lab: TestLab): Promise<ReadonlyMap<string, string>> =>
  new Map(
    (await lab.kube.list("/api/v1/services")).map((service) => [
      `${service.metadata.namespace}/${service.metadata.name}`,
      getServiceIps(service).join(),
    ]),
  )
