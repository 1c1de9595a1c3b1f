// Measures the CPU time of the dashboard with 10,000 Services on 100 nodes, in Chromium: `node bin/with-node.mjs
// test/bench/dashboard.ts [--rounds 5]`. Each round opens the page, moves a Service five times and scrolls for 20 frames.
import os from "node:os"
import { open, startBrowser, workMeter } from "../support/browser/chromium.ts"
import { scrollAndDraw, serveLargeClusterDashboard } from "../support/browser/large-cluster.ts"
import { median } from "./bgp/statistics.ts"
import { parseBenchOptions } from "./support/arguments.ts"

const { rounds } = parseBenchOptions({ rounds: 5 })
const pixelsPerFrame = 800
const [renderMs, changeMs, frameMs] = [[], [], []] as [number[], number[], number[]]

const browser = await startBrowser()
for (let round = 0; round < rounds; round++) {
  const dashboard = await serveLargeClusterDashboard()
  const page = await open(browser, "about:blank", [])
  const worked = await workMeter(page)
  const measureMs = async (part: "page" | "all", step: () => Promise<void>) => {
    const before = await worked()
    await step()
    return (await worked())[part] - before[part]
  }

  renderMs.push(
    await measureMs("all", async () => {
      await page.goto(dashboard.address)
      await page.locator("[data-node=node-100]").waitFor()
    }),
  )

  await page.goto(`${dashboard.servicesUrl}?service-4242`)
  const row = page.getByRole("row").filter({ hasText: "service-4242" })
  await row.waitFor()
  for (const node of ["node-051", "node-052", "node-053", "node-054", "node-055"]) {
    changeMs.push(
      await measureMs("all", async () => {
        dashboard.moveService(4242, node)
        await row.filter({ hasText: node }).waitFor()
      }),
    )
  }

  await page.goto(dashboard.servicesUrl)
  await page.getByText("service-0", { exact: true }).waitFor()
  // A locator would search the page again in each frame, and that search would count as the page's work.
  const table = await page.getByRole("table").evaluateHandle((element) => element)
  for (let i = 1; i <= 20; i++) frameMs.push(await measureMs("page", () => scrollAndDraw(table, i * pixelsPerFrame)))
  await page.close()
  await dashboard.close()
}
await browser.close()

console.log(`CPU milliseconds, load ${os.loadavg()[0]?.toFixed(1)}\n`)
console.log("| | goal | median | maximum | over the goal |\n|---|---|---|---|---|")
for (const [step, goalMs, samplesMs] of [
  ["first render, page and server", 2_000, renderMs],
  ["one change, page and server", 200, changeMs],
  [`a frame that scrolls ${pixelsPerFrame} pixels, page`, 50, frameMs],
] as const) {
  const figures = [goalMs, median(samplesMs), Math.max(...samplesMs)].map((ms) => ms.toFixed(0))
  const missed = `${samplesMs.filter((ms) => ms > goalMs).length} of ${samplesMs.length}`
  console.log(`| ${[step, ...figures, missed].join(" | ")} |`)
}
