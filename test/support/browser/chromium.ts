import { fileURLToPath } from "node:url"
import { type Browser, chromium, type Page } from "playwright-core"
import { runProgram } from "../../../lab/run.ts"
import { writing } from "../interop/document.ts"
import axe from "axe-core"

/** Starts Debian's Chromium. */
export async function startBrowser(): Promise<Browser> {
  const { out } = await runProgram("sh", ["-c", "command -v chromium"])
  // Tests run as root, where Chromium has no sandbox.
  return chromium.launch({ executablePath: out.trim(), args: ["--no-sandbox"] })
}

/** Opens the page, and records console messages and exceptions as errors. */
export async function open(
  browser: Browser,
  address: string,
  pageErrors: string[],
  viewOptions: { readonly width: number; readonly dark?: boolean } = { width: 1280 },
): Promise<Page> {
  const { width, dark = false } = viewOptions
  const page = await browser.newPage({
    viewport: { width, height: width < 700 ? 844 : 860 },
    colorScheme: dark ? "dark" : "light",
  })
  page.on("console", (message) => pageErrors.push(message.text()))
  page.on("pageerror", (error) => pageErrors.push(error.message))
  await page.goto(address)
  return page
}

/** CPU time in milliseconds. */
interface Work {
  /** The page alone. */
  readonly page: number
  /** The page and this process, which serves it. */
  readonly all: number
}

/** Measures the CPU time of page and server, which varies less with load than wall time. */
export async function workMeter(page: Page): Promise<() => Promise<Work>> {
  const session = await page.context().newCDPSession(page)
  await session.send("Performance.enable", { timeDomain: "threadTicks" })
  return async () => {
    const { metrics } = await session.send("Performance.getMetrics")
    const { user, system } = process.cpuUsage()
    const ms = 1_000 * (metrics.find(({ name }) => name === "TaskDuration")?.value ?? Number.NaN)
    return { page: ms, all: ms + (user + system) / 1_000 }
  }
}

/** Saves a screenshot in `docs/images/` if `TROUPE_WRITE_DOCS=1`. */
export async function screenshot(page: Page, name: string): Promise<void> {
  if (!writing) return
  const path = fileURLToPath(new URL(`../../../docs/images/${name}.png`, import.meta.url))
  // Remove hover and keyboard focus.
  await page.mouse.move(0, 0)
  await page.evaluate(() => (document.activeElement as HTMLElement | null)?.blur())
  await page.screenshot({ path, animations: "disabled" })
}

/** Lists the violations that axe-core finds on the page, of any impact. */
export async function accessibilityViolations(page: Page): Promise<readonly string[]> {
  if (await page.evaluate(() => !("axe" in window))) await page.evaluate(axe.source)
  const { violations } = await page.evaluate<axe.AxeResults>("axe.run({ resultTypes: ['violations'], preload: false })")
  return violations.map(({ id, impact, nodes }) => `${id} (${impact}): ${nodes[0]?.html}`)
}
