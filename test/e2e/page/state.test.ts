// What the page does on its own, with made-up content: its URL, its search, and a server that is slow or gone.
import { setTimeout } from "node:timers/promises"
import ava, { type ExecutionContext } from "ava"
import type { Browser, Page } from "playwright-core"
import { toTimelineEvents } from "../../../command/ui/model/events.ts"
import type { ViewModel } from "../../../command/ui/model/view-model.ts"
import { type DashboardContent, serveDashboard } from "../../../command/ui/web/server.ts"
import { startViewModelUpdates } from "../../../command/ui/web/updates.ts"
import { startBrowser } from "../../support/browser/chromium.ts"
import { findDamagedWords } from "../../support/browser/layout.ts"
import { noContent } from "../../support/dashboard/no-content.ts"
import { productionHistory, productionModel } from "../../support/dashboard/production.ts"
import { labTest } from "../../support/lab/support.ts"

const test = labTest("chromium")
let browser: Browser | undefined
ava.after.always(() => browser?.close())

const production = productionModel()
const last = { key: "zoo/last", addresses: ["192.0.2.10"], layer2: ["worker-01"], bgp: [] }
const model: ViewModel = {
  ...production,
  services: [...production.services, last],
  otherClasses: { "default/cloud": "example.com/lb" },
}
const events = toTimelineEvents(productionHistory).toReversed()
const modelAt = (atMs: number): ViewModel => ({
  ...model,
  atMs,
  nodes: [{ name: "then", addresses: [], speaker: "not-known" }],
})

async function start(t: ExecutionContext, over: (live: DashboardContent) => Partial<DashboardContent> = () => ({})) {
  t.timeout(120_000)
  const updates = startViewModelUpdates(() => model)
  updates.touch()
  const past = () => ({ events, count: events.length, errors: [], hasRecords: true })
  const live = { ...noContent, model: updates.after, past, modelAt }
  const content = { ...live, ...over(live) }
  const dashboard = await serveDashboard(content, 0)
  const context = await (browser ??= await startBrowser()).newContext({ viewport: { width: 1280, height: 860 } })
  t.teardown(async () => {
    await context.close()
    updates.stop()
    await dashboard.close()
  })
  context.on("weberror", (error) => t.fail(error.error().message))
  const page = await context.newPage()
  await page.goto(dashboard.address)
  await page.getByText("live", { exact: true }).waitFor()
  const base = dashboard.address.split("#")[0] ?? ""
  return { page, context, content, dashboard, base }
}

const listNames = (page: Page) => page.locator(".all .row a").allInnerTexts()

test("while the command does not answer, the page says since when, and gives no verdict", async (t) => {
  let thawed = Promise.resolve()
  const { page } = await start(t, (live) => ({ model: (known) => thawed.then(() => live.model(known)) }))
  const frozen = Promise.withResolvers<void>()
  thawed = frozen.promise
  await page
    .getByRole("status")
    .getByText(/^Stale since \d\d:\d\d:\d\d\. No answer.*open its new URL/)
    .waitFor()
  t.is(await page.locator(".headline, .problems").count(), 0)
  frozen.resolve()
  await page.locator(".headline").waitFor()
})

test("the URL of a restarted command works in the old tab, and keeps its place", async (t) => {
  const { page, content, dashboard, base } = await start(t)
  await page.keyboard.press("3")
  await dashboard.close()
  const next = await serveDashboard(content, Number(new URL(base).port))
  t.teardown(next.close)
  await page.getByText("This URL has expired").waitFor()
  await page.goto(next.address)
  await page.getByText("live", { exact: true }).waitFor()
  t.is(page.url(), `${base}#/pools`)
})

test("a copied URL opens in another tab, but not in another browser, and another port gets no token", async (t) => {
  const { context, base, content } = await start(t)
  const tab = await context.newPage()
  await tab.goto(`${base}#/services?search=pending`)
  await tab.getByText("2 Services", { exact: true }).waitFor()

  const stranger = (await browser?.newPage()) as Page
  await stranger.goto(`${base}#/services`)
  await stranger.getByRole("main").getByText("This URL has expired").waitFor()
  await stranger.close()

  const other = await serveDashboard(content, 0)
  t.teardown(other.close)
  await tab.goto(other.address.split("#")[0] ?? "")
  t.deepEqual([await tab.evaluate(() => localStorage.length), await context.cookies()], [0, []])
})

test("no URL gives a blank page", async (t) => {
  const { page, base } = await start(t)
  const hashes = [
    "#/services?100%",
    "#/map/%/%",
    "#/services/a/b/c?sort=constructor",
    "#/timeline?at=never&span=%",
    "#token=",
  ]
  for (const hash of [...hashes, "#/timeline?at=1066-10-14", "#/map/__proto__", "#%"]) {
    await page.goto(`${base}${hash}`)
    await page.reload()
    await t.notThrowsAsync(page.getByText("live", { exact: true }).waitFor(), hash)
  }
})

test("the search finds states, words and ports, and it survives a reload and Back with the sorting and the selection", async (t) => {
  const { page, base } = await start(t)
  const search = page.getByRole("searchbox", { name: "Search Services" })
  await page.keyboard.press("/")
  await page.locator("input:focus").waitFor()
  const find = async (text: string) => {
    await search.fill(text)
    return listNames(page)
  }
  const getName = ({ key }: { readonly key: string }) => key.split("/")[1]
  const web = model.services.find(
    ({ addresses, ports }) => addresses[0] === "192.0.2.108" && ports?.includes("443/TCP"),
  )
  t.deepEqual(await find("192.0.2.108:443"), [getName(web ?? { key: "" })])
  t.deepEqual(await find("192.0.2.108:44"), [])
  t.deepEqual(await find("Pending analytics"), ["coredns-external-5"])
  t.is((await find("192.0.2.10"))[0], "last")

  await search.fill("announced")
  for (let clicks = 0; clicks < 2; clicks++) await page.getByRole("button", { name: /^Name\b/ }).click()
  const names = await listNames(page)
  t.deepEqual(names, names.toSorted(new Intl.Collator("en", { numeric: true }).compare).toReversed())
  await page.getByRole("table").evaluate((table) => table.scrollTo(0, table.scrollHeight))
  await page.locator(".all .row").filter({ hasText: "-0" }).last().click()
  await page.reload()
  await page.locator(".row.selected").waitFor()
  const getBottom = (selector: string) => page.locator(selector).evaluate((one) => one.getBoundingClientRect().bottom)
  t.true((await getBottom(".row.selected")) <= (await getBottom(".rows")))
  await page.goBack()
  t.is(page.url(), `${base}#/services?search=announced&sort=-Name`)
  t.is(await search.inputValue(), "announced")

  await page.goto(`${base}#/services/default/cloud`)
  await page.getByText("because it has the loadBalancerClass example.com/lb").waitFor()
})

test("an arrow key goes to the next event, and the moment survives a reload and a time offline", async (t) => {
  const { page, context } = await start(t)
  await page.keyboard.press("5")
  await page.getByText("9 addresses failed over").waitFor()
  const getMoment = () => Date.parse(new URLSearchParams(page.url().split("?")[1]).get("at") ?? "")
  const slider = page.getByRole("slider")
  for (const [key, event] of [
    ["ArrowLeft", 0],
    ["ArrowLeft", 1],
    ["ArrowRight", 0],
  ] as const) {
    await slider.press(key)
    t.is(getMoment(), events[event]?.atMs ?? 0)
  }
  await page.getByRole("button", { name: "1 h" }).click()
  await page.reload()
  await page.locator("[data-node=then]").waitFor()
  t.is(await page.getByRole("button", { pressed: true }).innerText(), "1 h")

  await context.setOffline(true)
  await slider.press("ArrowLeft")
  await page.getByRole("region", { name: "The map at that moment" }).getByText("Disconnected").waitFor()
  await context.setOffline(false)
  await page.locator("[data-node=then]").waitFor()
})

test("a plan's answer belongs to the text shown, which survives a change of the view", async (t) => {
  const slow = Promise.withResolvers<void>()
  const { page } = await start(t, () => ({
    async plan([source]) {
      if (source?.text === "slow") await slow.promise
      return { errors: [{ file: source?.name ?? "", line: 1, text: `answer to ${source?.text}` }] }
    },
  }))
  await page.keyboard.press("6")
  for (const text of ["slow", "quick"]) {
    await page.getByRole("textbox").fill(text)
    await page.getByRole("button", { name: "Show what would change" }).click()
  }
  await page.getByText("answer to quick").waitFor()
  slow.resolve()
  await setTimeout(200)
  t.regex(await page.locator(".answer").innerText(), /answer to quick/)

  await page.getByRole("textbox").fill("edited")
  t.notRegex(await page.locator(".answer").innerText(), /answer to/)
  for (const name of ["Pools", "Plan"]) await page.getByRole("navigation").getByRole("link", { name }).click()
  t.is(await page.getByRole("textbox").inputValue(), "edited")
})

test("slow diagnoses of Services that the user has left do not hold up the page", async (t) => {
  const slow = Promise.withResolvers<undefined>()
  t.teardown(() => slow.resolve(undefined))
  let asked = Promise.withResolvers<void>()
  const { page } = await start(t, () => ({
    diagnosis() {
      asked.resolve()
      return slow.promise
    },
  }))
  await page.keyboard.press("2")
  // A browser opens six connections to a server.
  for (let row = 0; row < 8; row++) {
    asked = Promise.withResolvers()
    await page.getByRole("table").press("ArrowDown")
    await asked.promise
  }
  t.is(await page.getByRole("status").innerText(), "live")
})

test("on a phone, the details that cover the header say that they are stale", async (t) => {
  const { page, context, base } = await start(t)
  await page.setViewportSize({ width: 360, height: 740 })
  await page.goto(`${base}#/services/zoo/last`)
  await context.setOffline(true)
  const note = page.getByRole("complementary").getByText(/^Stale since/)
  await t.notThrowsAsync(note.waitFor())
})

test("a pool's cells mark the addresses that avoidBuggyIPs skips", async (t) => {
  const ranges = [{ text: "192.0.2.254-192.0.3.1", first: "192.0.2.254", length: 4, size: 2, taken: [] }]
  const pools = [{ name: "edge", autoAssign: true, ranges, usage: [], notes: [] }]
  const updates = startViewModelUpdates(() => ({ ...model, services: [], pools }))
  t.teardown(updates.stop)
  updates.touch()
  const { page } = await start(t, () => ({ model: updates.after }))
  await page.keyboard.press("3")
  await page.locator(".cells").waitFor()
  t.deepEqual(await page.locator(".cells > *").allInnerTexts(), [".254", ".255 skipped", ".0 skipped", ".1"])
})

test("the header fits a phone", async (t) => {
  const { page } = await start(t)
  await page.setViewportSize({ width: 360, height: 740 })
  const { right, height } = await page.getByRole("banner").evaluate((header) => ({
    right: Math.max(...Array.from(header.querySelectorAll("*"), (one) => one.getBoundingClientRect().right)),
    height: header.getBoundingClientRect().height,
  }))
  t.true(right <= 360 && height < 740 / 5, `${right} × ${height}`)
})

test("in the past, the search marks a node, the details and the header say what is now, and the events are near", async (t) => {
  const nowMs = Date.now()
  const many = Array.from(
    { length: 600 },
    (_, i) => ({ atMs: nowMs - 1_000 * (i + 1), severity: "plain", text: `event ${i}` }) as const,
  )
  const { page, base } = await start(t, () => ({
    past: () => ({ events: many, count: many.length, errors: [], hasRecords: true }),
    modelAt: (atMs) => ({ ...model, atMs, services: [{ ...last, layer2: ["worker-02"] }] }),
  }))
  await page.goto(`${base}#/timeline?at=${new Date(nowMs - 400_500).toISOString()}&search=svc/last`)
  await page.locator('.node-row.selected[data-node="worker-02"]').waitFor()
  t.regex(await page.locator("header").innerText(), /Now:/)
  await page.getByText("event 400", { exact: true }).waitFor()
  await page.getByRole("link", { name: "zoo/last", exact: true }).click()
  t.regex(await page.locator(".details").innerText(), /At .*\s+192.0.2.10 on worker-02\s+Now[^]*worker-01/)

  await page.goto(`${base}#/timeline?at=yesterday`)
  await page.getByText("The time yesterday in the URL is invalid").waitFor()
})

test("an open row of the events stays with its event, and a new search starts at the top of the list", async (t) => {
  const group = (text: string, atMs: number) =>
    ({ id: text, atMs, severity: "plain", text, details: [`in ${text}`] }) as const
  let shown = [group("first", 1)]
  const { page } = await start(t, () => ({ past: () => ({ events: shown, count: 1, errors: [], hasRecords: true }) }))
  await page.getByText("first", { exact: true }).click()
  shown = [group("second", 2), ...shown]
  await page.getByText("second", { exact: true }).waitFor()
  t.deepEqual(await page.locator(".events [open] > summary").allInnerTexts(), ["first"])

  await page.keyboard.press("2")
  await page.locator(".rows").evaluate((rows) => rows.scrollTo({ top: 2_000 }))
  await page.getByRole("searchbox").fill(".")
  await page.waitForFunction(() => document.querySelector(".rows")?.scrollTop === 0)
})

const longIp = "2001:db8:1234:5678:abcd:ef01:2345:6700"
const wordy = { ...last, key: "observability/checkoutservice", addresses: ["192.0.2.11", longIp] }

function startWith(t: ExecutionContext, shown: ViewModel, over: Partial<DashboardContent> = {}) {
  const updates = startViewModelUpdates(() => shown)
  t.teardown(updates.stop)
  updates.touch()
  return start(t, () => ({ model: updates.after, modelAt: (atMs) => ({ ...shown, atMs }), ...over }))
}

test("at 1280 px, a long name breaks after its namespace, and a long address stays whole", async (t) => {
  const taken = [{ ip: longIp, offset: 0 }]
  const ranges = [{ text: `${longIp}/120`, first: longIp, length: 256, size: 256, taken }]
  const pools = [{ name: "edge", autoAssign: true, ranges, usage: [], notes: [] }]
  const text = `controller assigns ${longIp} to ${wordy.key}`
  const assigned = { atMs: Date.now(), severity: "good", text, reason: `it asks for ${longIp}` } as const
  const neighbor = { ...last, key: "payments-production/kube-prometheus-stack-alertmanager", pool: "office-frontends" }
  const { page, base } = await startWith(
    t,
    { ...model, services: [wordy, neighbor], pools },
    { past: () => ({ events: [assigned], count: 1, errors: [], hasRecords: true }) },
  )
  const places = [
    ["pools", ".cells"],
    ["timeline", ".then .events li"],
    ["services", ".all .row"],
    [`services/${wordy.key}`, ".details"],
  ] as const
  const damaged: string[] = []
  for (const [place, selector] of places) {
    await page.goto(`${base}#/${place}`)
    damaged.push(...(await findDamagedWords(page, selector)).map((word) => `${place}: ${word}`))
  }
  t.deepEqual(damaged, [])
})

test("at 1280 px, the past map shows each node's name and state, also beside a Service's details", async (t) => {
  const nodes = (["ready", "ready", "ready", "ready", "no-records", "not-ready", "silent"] as const).map(
    (speaker, i) => ({ name: `node-${i + 1}`, addresses: [], speaker }),
  )
  const { page, base } = await startWith(t, { ...model, nodes })
  const at = new Date(Date.now() - 1_000).toISOString()
  await page.goto(`${base}#/timeline?at=${at}`)
  const alone = await findDamagedWords(page, ".node-row")
  await page.goto(`${base}#/timeline/zoo/last?at=${at}`)
  await page.locator(".details").waitFor()
  t.deepEqual([alone, await findDamagedWords(page, ".node-row")], [[], []])
})

test("a click on a node of the past marks only that node, and lists all its Services, layer 2 first", async (t) => {
  const bgp = model.nodes.map(({ name }) => name)
  const routed = Array.from({ length: 5 }, (_, i) => ({ ...last, key: `apps/routed-${i}`, layer2: [], bgp }))
  const { page, base } = await startWith(t, { ...model, services: [...routed, last] })
  await page.goto(`${base}#/timeline?at=${new Date(Date.now() - 1_000).toISOString()}`)
  await page.locator('[data-node="worker-01"]').click()
  t.is(await page.locator(".holders li").first().innerText(), "zoo/last: 192.0.2.10 on worker-01")
  t.deepEqual(await page.locator(".node-row.selected .label").allInnerTexts(), ["worker-01"])
  await page.getByRole("button", { name: "3 more Services" }).click()
  t.is(await page.locator(".holders a").count(), 6)
})

test("the timeline says that its events are loading", async (t) => {
  const { page } = await start(t)
  await page.route(/\/past\?/, () => undefined)
  await page.keyboard.press("5")
  await t.notThrowsAsync(page.locator(".then").getByText("Loading the events …").waitFor({ timeout: 10_000 }))
})

function serve(t: ExecutionContext, other: ViewModel): Pick<DashboardContent, "model"> {
  const updates = startViewModelUpdates(() => other)
  updates.touch()
  t.teardown(updates.stop)
  return { model: updates.after }
}

test("with five nodes, the map shows the addresses of a few Services, and labels its numbers", async (t) => {
  const routed = { key: "zoo/routed", addresses: ["198.51.100.1"], layer2: [], bgp: ["worker-01"] }
  const { page } = await start(t, () =>
    serve(t, { ...model, nodes: model.nodes.slice(0, 5), services: [last, routed] }),
  )
  await page.locator('[data-node="worker-01"] + * [data-ip="192.0.2.10"]').waitFor()
  await page.locator('[data-router="tor-a"] [data-ip="198.51.100.1"]').waitFor()
  t.regex(await page.locator('[data-node="worker-01"]').innerText(), /1 L2\s+1 BGP/)
  t.deepEqual(await findDamagedWords(page, ".map"), [])
})

test("the moment in a URL may have a time zone", async (t) => {
  const asked = Promise.withResolvers<number>()
  const { page, base } = await start(t, () => ({ modelAt: (atMs) => (asked.resolve(atMs), modelAt(atMs)) }))
  await page.goto(`${base}#/timeline?at=2026-01-02T03:04:05+01:00`)
  t.is(await asked.promise, Date.UTC(2026, 0, 2, 2, 4, 5))
})

test("a session that is down says for how long", async (t) => {
  const { node = "", router = "" } = model.sessions.find(({ up }) => !up) ?? {}
  const lostMs = Date.now() - 3.5 * 3_600_000
  const changes = [
    { atMs: 0, state: "up" },
    { atMs: lostMs, state: "down" },
  ] as const
  const { page, base } = await start(t, () => ({
    sessionHistories: () => [{ node, router, changes, lossesMs: [lostMs] }],
  }))
  await page.goto(`${base}#/sessions`)
  t.regex(await page.getByRole("row").filter({ hasText: "lost once" }).innerText(), /Down.*\s3h/s)
})

test("at 1280 px, one long name leaves the other columns whole", async (t) => {
  const long = { ...last, key: `${"namespace-".repeat(6)}one/${"long-name-".repeat(6)}one`, pool: "datacenter-north" }
  const { page, base } = await start(t, () =>
    serve(t, { ...model, services: [...model.services.map((one) => ({ ...one, pool: long.pool })), long] }),
  )
  await page.goto(`${base}#/services`)
  await page.locator(".all .row").first().waitFor()
  t.deepEqual(await findDamagedWords(page, ".rows"), [])
  const cells = page.locator(".all .row > :nth-child(5), .all .row > :nth-child(6):not(.problem)")
  const wrapped = await cells.evaluateAll((all) =>
    all.flatMap((cell) => (cell.clientHeight > 20 ? cell.textContent : [])),
  )
  t.deepEqual(wrapped, [])
})
