// The page beside the commands, through a lab's faults. The tests share one lab and run in order.
import { once } from "node:events"
import fs from "node:fs"
import net from "node:net"
import { setTimeout } from "node:timers/promises"
import ava, { type ExecutionContext } from "ava"
import type { Browser, Page } from "playwright-core"
import { selectCluster, withCluster } from "../../../command/admin/connect/cluster.ts"
import { watchCluster } from "../../../command/ui/model/cluster.ts"
import { runDashboard } from "../../../command/ui/web/run.ts"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { getTestLabNode, startTestLab, type TestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildEndpointSlice, buildLabConfiguration, buildService, systemNamespace } from "../../../lab/objects.ts"
import { getControlSocketPath } from "../../../lab/router.ts"
import { runProgram } from "../../../lab/run.ts"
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
/** A node that has no part in a move of the address. */
let bystander = "node-3"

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

/**
 * A cut node that still reaches the API server and its successor keep replacing each other's ServiceL2Status. This holds that
 * exchange at the cut node's turn, by freezing the relays between both nodes and the API server.
 */
async function withStatusOf(cut: string, successor: string, check: () => Promise<void>): Promise<void> {
  const list = () => lab.kube.list(`/apis/metallb.io/v1beta1/namespaces/${systemNamespace}/servicel2statuses`)
  const isWritten = async () => (await list()).some(({ status }) => JSON.stringify(status ?? "").includes(successor))
  await pollUntil("waiting for the successor's status", 60_000, isWritten)

  const type = { apiVersion: "metallb.io/v1beta1", kind: "ServiceL2Status" }
  const planted = { ...type, metadata: { name: "cut", namespace: systemNamespace } }
  const relays = [cut, successor].map((node) => lab.processes.pid(`${node}-agent`) ?? Number.NaN)
  for (const pid of relays) process.kill(pid, "SIGSTOP")
  try {
    for (const object of await list()) await lab.kube.remove({ ...object, ...type })
    await lab.kube.apply(planted)
    await lab.kube.status({ ...planted, status: { node: cut, serviceNamespace: "default", serviceName: "web" } })
    await check()
  } finally {
    for (const pid of relays) process.kill(pid, "SIGCONT")
    await lab.kube.remove(planted)
  }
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
  t.regex(await page.locator(".details .fault").innerText(), /port 80 has no IPv4 endpoints[^]*What to do/)
  await setEndpoints(layout.nodes)
  await agree(t, /No problems found/)
})

test("a cut node loses its address on the page, in troupe get and in the past, where it moves once", async (t) => {
  await go("#/map")
  const from = await actions.waitForArpReply(lab, ip)
  await lab.network.cutLink(getTestLabNode(layout, from), true)
  const to = await actions.waitForArpReply(lab, ip, { not: from })
  bystander = layout.nodes.find(({ name }) => name !== from && name !== to)?.name ?? bystander
  const listHolders = () =>
    page.locator(`[data-node]:has([data-ip="${ip}"])`).evaluateAll((all) => all.map((one) => one.dataset["node"]))
  await page.locator(`[data-node=${from}]`).getByText("Unreachable").waitFor()
  await withStatusOf(from, to, async () => {
    const isMoved = async () => new RegExp(`Announced .* ${to} `).test(await run("get", "services"))
    await pollUntil("waiting for troupe get", 30_000, isMoved)
    // For this long, the page still believes the status that was deleted.
    await setTimeout(1_500)
    t.deepEqual(await listHolders(), [to])
  })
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

test("in the past, a killed speaker has no records and no session", async (t) => {
  // The node that was cut off may still be reconnecting, while the page shows its last known state.
  await pollUntil("waiting for the router's sessions", 60_000, async () => {
    const { out } = await runProgram("birdc", ["-s", getControlSocketPath(layout), "show protocols"])
    return out.match(/Established/g)?.length === layout.nodes.length
  })
  await go("#/map")
  await page.getByText("3 of 3 BGP sessions up").waitFor()
  const node = bystander
  await lab.processes.kill(node)
  await go("#/timeline")
  await page.locator("main > .warning").getByText(node).waitFor()
  const deadMs = Date.now()
  for (const isRestarted of [false, true]) {
    if (isRestarted) {
      lab.startSpeaker(node)
      await actions.waitForConvergence(lab)
      await page.locator("main > .warning").waitFor({ state: "detached" })
      await page.reload()
    } else await go(`#/timeline?at=${new Date(deadMs).toISOString()}`)
    await page.locator(`[data-node=${node}]`).getByText("No records").waitFor()
    t.regex(await page.locator("[data-router]").innerText(), /2 of 2 BGP sessions up, 1 unknown/)
  }
  await go(`#/timeline?at=${new Date().toISOString()}`)
  await page.locator(`[data-node=${node}]`).getByText("No records").waitFor({ state: "detached" })
})

test("a dashboard gives no verdict before it has asked the speakers", async (t) => {
  await withCluster({ lab: layout.name }, async (cluster) => {
    // The first poll asks for the workloads, which no watch does.
    const held = Promise.withResolvers<void>()
    const request: typeof cluster.request = async (wanted) => {
      if (wanted.resource === "daemonsets") await held.promise
      return cluster.request(wanted)
    }
    const options = { place: await selectCluster({ lab: layout.name }), scope: {}, installNamespace: systemNamespace }
    const followed = watchCluster({ ...cluster, request }, options, () => undefined)
    const isUnasked = () => followed.model().health.problems.some(({ text }) => /not been asked/.test(text))
    try {
      await pollUntil("waiting for the watches", 30_000, async () => followed.isComplete())
      t.not(followed.model().health.severity, "good")
      t.true(isUnasked())
      held.resolve()
      await pollUntil("waiting for the first poll", 30_000, async () => !isUnasked())
    } finally {
      held.resolve()
      await followed.stop()
    }
  })
})

test("while the API server hangs, the page says since when, and gives no verdict", async (t) => {
  const sockets = new Set<net.Socket>()
  let isFrozen = false
  const relay = net.createServer((near) => {
    const far = net.connect(Number(new URL(lab.kube.url).port), "127.0.0.1")
    for (const socket of [near, far]) sockets.add(socket.on("error", () => undefined))
    near.pipe(far).pipe(near)
    if (isFrozen) near.cork()
  })
  await once(relay.listen(0, "127.0.0.1"), "listening")
  const left = new AbortController()
  t.teardown(() => {
    left.abort()
    relay.close()
    for (const socket of sockets) socket.destroy()
  })

  const kubeconfig = `${layout.directory}/relay.kubeconfig`
  const direct = fs.readFileSync(`${layout.directory}/kubeconfig`, "utf8")
  fs.writeFileSync(
    kubeconfig,
    direct.replace(lab.kube.url, `http://127.0.0.1:${(relay.address() as net.AddressInfo).port}`),
  )
  const address = await new Promise<string>((resolve, reject) => {
    runDashboard({ kubeconfig, troupeNamespace: systemNamespace, port: 0 }, resolve, left.signal).catch(reject)
  })
  const tab = await open(browser, address, [])
  t.teardown(() => tab.close())
  await tab.locator(".headline").waitFor()

  isFrozen = true
  for (const socket of sockets) socket.cork()
  await tab.getByText(/^Stale since .* The API server does not answer/).waitFor({ timeout: 60_000 })
  t.is(await tab.locator(".headline").count(), 0)

  isFrozen = false
  for (const socket of sockets) socket.uncork()
  await tab.locator(".headline").waitFor({ timeout: 60_000 })
})

test("an address that keeps being withdrawn is unstable on the page too", async (t) => {
  await go("#/map")
  // The page asks every ten seconds, and a short series is over by then.
  const answered = new AbortController()
  const asked = Promise.all([
    page.locator(".problems").getByText("is unstable").waitFor(),
    pollUntil("waiting for the command's verdict", 60_000, async () => (await run("status")).includes("is unstable")),
  ]).finally(() => answered.abort())
  const passed = t.notThrowsAsync(asked)
  while (!answered.signal.aborted) {
    await setEndpoints([])
    await page.locator(`[data-ip="${ip}"]`).waitFor({ state: "detached" })
    await setEndpoints(layout.nodes)
    await page.locator(`[data-ip="${ip}"]`).waitFor()
  }
  await passed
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
  const pool = (group: string, address: string, more = ", namespace: metallb-system") =>
    `apiVersion: ${group}/v1beta1\nkind: IPAddressPool\nmetadata: {name: more${more}}\nspec: {addresses: ["${address}"]}\n`
  for (const [bytes, expected] of [
    [Buffer.from("# nothing yet\n"), /In pools\.yaml, line 1: This input is empty/],
    [Buffer.from(pool("metalb.io", "203.0.113.0/28")), /configuration is invalid[^]*metallb\.io/],
    [Buffer.from(pool("metallb.io", "203.0.113.0/28", "")), /is invalid[^]*names no namespace/],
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

test("Plan takes a chosen file, has the command's verdict, and marks an answer that is outdated", async (t) => {
  await go("#/plan")
  const choose = async (object: object) => {
    const chooser = page.waitForEvent("filechooser")
    await page.getByRole("button", { name: "Choose files" }).click()
    await (await chooser).setFiles({
      name: "a.json",
      mimeType: "text/plain",
      buffer: Buffer.from(JSON.stringify(object)),
    })
  }
  const annotated = (name: string, annotations: object) => {
    const service = buildService(name)
    return { ...service, metadata: { ...service.metadata, annotations } }
  }

  await choose(annotated("waits", { "metallb.io/address-pool": "absent" }))
  await page.getByRole("heading", { name: "1 Service would be pending" }).waitFor()
  t.regex(await page.locator("[data-service='default/waits']").innerText(), /pending[^]*unknown pool "absent"/)
  await choose(annotated("more", { "troupe.dev/additional-ips": "10.9.9.9" }))
  await page.getByRole("heading", { name: "The manifests apply, but the controller would refuse a request." }).waitFor()

  const late = buildService("late")
  await lab.kube.apply(late)
  t.teardown(() => lab.kube.remove(late))
  await page.getByText("The cluster has changed since this answer.").waitFor()

  const unplaced = { apiVersion: "metallb.io/v1beta1", kind: "L2Advertisement", metadata: { name: "more" } }
  await choose(unplaced)
  await page.getByText("names no namespace").waitFor()
  await page.getByRole("checkbox").check()
  await page.getByText("L2Advertisement metallb-system/more").first().waitFor()
  t.notRegex(await page.locator(".answer").innerText(), /invalid/)
})
