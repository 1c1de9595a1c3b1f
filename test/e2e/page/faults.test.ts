// The page beside the commands, through a lab's faults. The tests share one lab and run in order.
import ava, { type ExecutionContext } from "ava"
import type { Browser, Page } from "playwright-core"
import { runDashboard } from "../../../command/ui/web/run.ts"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildEndpointSlice, buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { open, startBrowser } from "../../support/browser/chromium.ts"
import { labTest, troupe } from "../../support/lab/support.ts"

const layout = createLabLayout(`faults${process.pid}`, 3)
const closed = new AbortController()
const startedMs = Date.now()
let lab: TestLab
let browser: Browser
let page: Page
let ip: string

function test(title: string, body: (t: ExecutionContext) => Promise<void>): void {
  labTest(
    "bird",
    "birdc",
    "chromium",
  )(title, async (t) => {
    t.timeout(180_000)
    if (lab === undefined) await start()
    await body(t)
  })
}

ava.after.always(async () => {
  closed.abort()
  await browser?.close()
  await lab?.stop()
})

const setEndpoints = (nodes: typeof layout.nodes, name = "http") =>
  lab.kube.apply({
    ...buildEndpointSlice({ namespace: "default", name: "web" }, "IPv4", nodes),
    ports: [{ name, port: 80, protocol: "TCP" }],
  })

async function start(): Promise<void> {
  ;[lab, browser] = await Promise.all([startTestLab(layout, { report: () => undefined }), startBrowser()])
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  const service = buildService("web")
  await lab.kube.apply({ ...service, spec: { ...(service["spec"] as object), selector: undefined } })
  await setEndpoints(layout.nodes)
  ip = await pollUntil("waiting for the address", 30_000, () => actions.readServiceAddress(lab, "web"))
  const address = await new Promise<string>((resolve, reject) => {
    runDashboard({ lab: layout.name, troupeNamespace: systemNamespace, port: 0 }, resolve, closed.signal).catch(reject)
  })
  page = await open(browser, address, [])
  page.setDefaultTimeout(60_000)
}

const run = async (...args: readonly string[]) => (await troupe([...args, `--lab=${layout.name}`]).ended).out
const go = (hash: string) => page.goto(page.url().replace(/#.*/, hash))

/** Waits until `status` and the page have the same headline, and both name the fault. */
async function agree(t: ExecutionContext, fault: RegExp): Promise<void> {
  let last = ""
  const check = async () => {
    const status = (await run("status")).replaceAll(/\s+/g, " ")
    const shown = await page.locator(".headline, .problems").allInnerTexts()
    last = `${status}\n${shown.join("\n")}`
    return (
      status.startsWith(shown[0]?.replace(/^\d+ warnings?$/, "Warnings:") ?? "-") &&
      fault.test(status) &&
      fault.test(shown.join())
    )
  }
  await pollUntil("waiting for the same verdict", 60_000, check, 1_000).catch(() => t.fail(last))
  t.pass()
}

test("a Service that breaks is marked, and its open diagnosis follows there and back", async (t) => {
  await go("#/services/default/web")
  const verdict = page.locator(".works .verdict")
  await verdict.getByText("Yes").waitFor()
  await setEndpoints([])
  await verdict.getByText("A check failed").waitFor()
  await setEndpoints(layout.nodes)
  await verdict.getByText("Yes").waitFor()

  await setEndpoints(layout.nodes, "misnamed")
  await page.locator(".row .mark.warn").waitFor()
  await agree(t, /port 80 has no IPv4 endpoints/)
  await setEndpoints(layout.nodes)
  await agree(t, /No problems found/)
})

test("a cut node loses its address on the page, in troupe get and in the past, where it moves once", async (t) => {
  await go("#/map")
  const from = await actions.waitForArpReply(lab, ip)
  await lab.network.cutLink(getTestLabNode(layout, from), true)
  const to = await actions.waitForArpReply(lab, ip, { not: from })
  const listHolders = () =>
    page.locator(`[data-node]:has([data-ip="${ip}"])`).evaluateAll((all) => all.map((one) => one.dataset["node"]))
  await page.locator(`[data-node=${from}]`).getByText("Unreachable").waitFor()
  // By now, gossip on the cut node has declared all others dead.
  await pollUntil("waiting for the status objects", 30_000, async () =>
    new RegExp(` ${to} `).test(await run("get", "services")),
  )
  t.deepEqual(await listHolders(), [to])
  await agree(t, new RegExp(from))

  await go(`#/timeline?search=${ip}`)
  const moves = page
    .getByRole("region", { name: "Events" })
    .getByRole("listitem")
    .filter({ hasText: /moved|failed over/ })
  await moves.first().getByRole("button").click()
  t.deepEqual(
    (await moves.allInnerTexts()).map((text) => /from .* to \S+/.exec(text)?.[0]),
    [`from ${from} to ${to}`],
  )
  await page.getByText("2 of 3 BGP sessions up").waitFor()
  await page.locator('[aria-busy="false"] > .map').waitFor()
  t.deepEqual(await listHolders(), [to])

  await go(`#/timeline?at=${new Date(startedMs - 1_000).toISOString()}`)
  await page.getByText(/^No records\./).waitFor()
  await lab.network.cutLink(getTestLabNode(layout, from), false)
})

test("an address that keeps being withdrawn is unstable on the page too", async (t) => {
  await go("#/map")
  for (let times = 0; times < 6; times++) {
    await setEndpoints([])
    await page.locator(`[data-ip="${ip}"]`).waitFor({ state: "detached" })
    await setEndpoints(layout.nodes)
    await page.locator(`[data-ip="${ip}"]`).waitFor()
  }
  t.regex(await run("status"), /is unstable/)
  await page.locator(".problems").getByText("is unstable").waitFor()
})

test("a session's details follow it, and its problem names the BGPPeer's port", async (t) => {
  await go("#/sessions")
  await page.getByRole("button", { name: "node-1" }).click()
  await page
    .locator("pre")
    .getByText(/established/)
    .waitFor()
  const peer = buildLabConfiguration(layout).find(({ kind }) => kind === "BGPPeer") as LabObject
  await lab.kube.apply({ ...peer, spec: { ...(peer["spec"] as object), peerPort: 1790 } })
  await page
    .locator("pre")
    .getByText(/not connected to \S+:1790/)
    .waitFor()
  await go("#/map")
  await agree(t, /port 1790/)
})

test("Plan reads a file as troupe plan does, and names it", async (t) => {
  await go("#/plan")
  const pool = (group: string, address: string) =>
    `apiVersion: ${group}/v1beta1\nkind: IPAddressPool\nmetadata: {name: more}\nspec: {addresses: ["${address}"]}\n`
  for (const [bytes, expected] of [
    [Buffer.from("# nothing yet\n"), /In pools\.yaml, line 1: This input is empty/],
    [Buffer.from(pool("metalb.io", "203.0.113.0/28")), /would be invalid[^]*metallb\.io/],
    [Buffer.from(pool("metallb.io", "${IP}")), /In pools\.yaml, line 4: .*variable has not been substituted/],
    [Buffer.from(`\ufeff${pool("metallb.io", "203.0.113.0/28")}`, "utf16le"), /IPAddressPool metallb-system\/more new/],
  ] as const) {
    const dataTransfer = await page.evaluateHandle(
      (content) => {
        const data = new DataTransfer()
        data.items.add(new File([new Uint8Array(content)], "pools.yaml"))
        return data
      },
      [...bytes],
    )
    await page.dispatchEvent("textarea", "drop", { dataTransfer })
    const isShown = async () => expected.test(await page.locator(".answer").innerText())
    await t.notThrowsAsync(pollUntil(`waiting for ${expected}`, 20_000, isShown))
  }
})
