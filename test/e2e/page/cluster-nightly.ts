// The dashboard on a real cluster, for what a lab lacks: roles, port forwarding that breaks, an API server that hangs, and an upgrade.
import assert from "node:assert/strict"
import fs from "node:fs"
import type { Page } from "playwright-core"
import { runDashboard } from "../../../command/ui/web/run.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { open, startBrowser } from "../../support/browser/chromium.ts"
import * as judge from "../../support/history/judge.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { addClusterService, buildDemoDeployment, configureCluster, installTroupe } from "../../dev-cluster/troupe.ts"

const stopped = new AbortController()
for (const signal of ["SIGINT", "SIGTERM"]) process.on(signal, () => stopped.abort())
const cluster = await startCluster({
  name: `page${process.pid}`,
  nodes: 2,
  onProgress: console.log,
  stopped: stopped.signal,
})
const browser = await startBrowser()

async function openAs(user: string): Promise<Page> {
  await cluster.kubectl(["create", "serviceaccount", user])
  const token = (await cluster.kubectl(["create", "token", user])).trim()
  const admin = JSON.parse(fs.readFileSync(cluster.kubeconfig, "utf8")) as { users: object[] }
  const kubeconfig = `${cluster.kubeconfig}.${user}`
  fs.writeFileSync(kubeconfig, JSON.stringify({ ...admin, users: [{ ...admin.users[0], user: { token } }] }))
  const address = await new Promise<string>((resolve, reject) => {
    runDashboard({ kubeconfig, troupeNamespace: systemNamespace, port: 0 }, resolve, stopped.signal).catch(reject)
  })
  return open(browser, address, [])
}

async function expect(title: string, page: Page, selector: string, text: RegExp): Promise<void> {
  const found = page.locator(selector).filter({ hasText: text }).first()
  await found
    .waitFor({ timeout: 90_000 })
    .catch(async () => assert.fail(`${title}: ${await page.locator("body").innerText()}`))
  console.log(`${title}: ${await found.innerText()}`)
}

const go = (page: Page, hash: string) => page.goto(page.url().replace(/#.*/, hash))

/** The webhook refuses an overlapping pool and a malformed reservation, so the page meets them only if they got past it. */
async function checkMistakes(page: Page): Promise<void> {
  const pool = (name: string, range: string, annotations = {}) => ({
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name, namespace: systemNamespace, annotations },
    spec: { addresses: [range] },
  })
  const overlapping = pool("added", "192.0.2.200/31")
  const malformed = pool("malformed", "203.0.113.0/30", { "troupe.dev/reservations": "web=203.0.113.1" })
  await go(page, "#/plan")
  for (const [object, text] of [
    [overlapping, /overlaps/],
    [malformed, /NAMESPACE.NAME=ADDRESS/],
  ] as const) {
    await assert.rejects(cluster.apply([object]), text)
    await page.getByRole("textbox").fill(JSON.stringify(object))
    await page.getByRole("button", { name: "Show what would change" }).click()
    await expect(`the plan of ${object.metadata.name}`, page, ".answer", text)
  }

  const hooks = (await cluster.kubectl(["get", "validatingwebhookconfigurations", "-o=name"])).trim().split("\n")
  const saved = JSON.parse(await cluster.kubectl(["get", "validatingwebhookconfigurations", "-o=json"])) as {
    items: { metadata: { name: string } }[]
  }
  await cluster.kubectl(["delete", ...hooks])
  await pollUntil("storing the pools", 30_000, () =>
    cluster.apply([overlapping, malformed]).then(
      () => true,
      () => false,
    ),
  )
  await cluster.apply(saved.items.map((item) => ({ ...item, metadata: { name: item.metadata.name } })))
  await go(page, "#/pools")
  await expect("a stored overlap", page, ".pool", /^added.*ignores this pool.*overlaps/)
  await expect("the pool in use", page, ".pool:not(:has(.warning))", /IPv4: 1 of/)
  await cluster.kubectl(["-n", systemNamespace, "delete", "ipaddresspool", "added"])
  await expect("a stored malformed reservation", page, ".pool", /^malformed.*NAMESPACE.NAME=ADDRESS/)
  await cluster.kubectl(["-n", systemNamespace, "delete", "ipaddresspool", "malformed"])

  const setTarget = (value: string | number) =>
    cluster.kubectl([
      "patch",
      "service",
      "web",
      "--type=json",
      "-p",
      JSON.stringify([{ op: "replace", path: "/spec/ports/0/targetPort", value }]),
    ])
  const target = (await cluster.kubectl(["get", "service", "web", "-o=jsonpath={.spec.ports[0].targetPort}"])).trim()
  await setTarget("misnamed")
  await go(page, "#/services/default/web")
  await expect("a wrong targetPort", page, ".details", /has no IPv4 endpoints.*What to do|What to do.*targetPort/)
  await setTarget(Number(target) || target)
  await go(page, "#/map")
  await expect("the mended cluster", page, ".headline", isGreen)
}

/** A speaker's Pod is replaced, which loses its records. A new dashboard reads the others' through port forwarding. */
async function checkPast(): Promise<void> {
  const at = new Date().toISOString()
  await cluster.kubectl([
    "-n",
    systemNamespace,
    "delete",
    "pod",
    "--field-selector=spec.nodeName=node-2",
    "-l",
    "app.kubernetes.io/component=speaker",
  ])
  const page = await openAs("latecomer")
  await go(page, `#/timeline?at=${at}`)
  await expect("the past of a speaker with records", page, "[data-node=node-1].good", /node-1/)
  await expect("the past of a replaced speaker", page, "[data-node=node-2]", /Unknown: no records/)
  await expect("its session", page, "[data-router]", /1 of 1 BGP session up, 1 unknown/)
  await page.close()
}

/** The client and the routers judge a past that is read through port forwarding, and of which an upgrade has replaced the writers. */
async function judgePast(): Promise<void> {
  const directory = "/var/lib/troupe-history"
  const upgrade = (revision: string) =>
    installTroupe(
      cluster,
      `--set=speaker.historyDirectory=${directory}`,
      ...["speaker", "controller"].map((daemon) => `--set=${daemon}.podAnnotations.revision=${revision}`),
    )
  for (const { name } of cluster.layout.nodes) await cluster.inNode(name, "install", ["-d", "-o", "60946", directory])
  await cluster.kubectl(["delete", "service", "web"])
  await upgrade("first")

  const stage: judge.Stage = {
    ...cluster,
    place: { kubeconfig: cluster.kubeconfig },
    apply: (object) => cluster.apply([object]),
    remove: ({ kind, metadata }) => cluster.kubectl(["delete", kind, metadata.name]),
    log: console.log,
  }
  await judge.setStage(stage)
  const { shown, truth, isKnown } = await judge.judgeDashboard(stage, [
    judge.endSessions(stage),
    judge.reuseAddress(stage),
    judge.cutLink(stage, "node-2"),
    { title: "an upgrade", fail: () => upgrade("second") },
    judge.deleteSharer(stage),
  ])
  assert.deepEqual(shown, truth)
  assert.ok(isKnown)
}

const roleOptions = Object.entries({ viewers: ["viewer"], debuggers: ["debugger", "latecomer"] }).map(
  ([role, names]) =>
    `--set-json=rbac.${role}=${JSON.stringify(names.map((name) => ({ kind: "ServiceAccount", name, namespace: "default" })))}`,
)
const isGreen = /No problems found/

try {
  await Promise.all([installTroupe(cluster, ...roleOptions), cluster.apply([buildDemoDeployment(2)])])
  // The judge needs it off, and it cannot be changed later.
  await configureCluster(cluster, { gracefulRestart: false })
  await addClusterService(cluster, "web")

  const viewer = await openAs("viewer")
  await expect("the viewer", viewer, ".headline", isGreen)
  await expect("the viewer", viewer, "[data-node]", /192\.0\.2\.200/)
  await viewer.close()

  await cluster.kubectl([
    "create",
    "clusterrolebinding",
    "guest",
    "--clusterrole=view",
    "--serviceaccount=default:guest",
  ])
  const guest = await openAs("guest")
  await expect("without the right to list Nodes", guest, ".problems", /nodes.*forbidden/i)
  assert.doesNotMatch(await guest.locator(".headline").innerText(), isGreen)
  await guest.close()

  const page = await openAs("debugger")
  await expect("the debugger", page, ".headline", isGreen)
  const rule =
    "table inet kubelet { chain c { type filter hook input priority -10; tcp dport 10250 reject with tcp reset; }; }"
  for (const node of cluster.layout.nodes) await runShellOnHost(node, `nft '${rule}'`)
  await expect("without port forwarding", page, ".problems", /node-1/)
  assert.doesNotMatch(await page.locator(".headline").innerText(), isGreen)
  for (const node of cluster.layout.nodes) await runShellOnHost(node, "nft delete table inet kubelet")
  await expect("with port forwarding again", page, ".headline", isGreen)

  await checkMistakes(page)
  await checkPast()

  const pid = cluster.processes.pid("kube-apiserver") ?? Number.NaN
  process.kill(pid, "SIGSTOP")
  const frozenMs = performance.now()
  await expect("a frozen API server", page, ".live", /^Stale since .* The API server does not answer/).finally(() =>
    process.kill(pid, "SIGCONT"),
  )
  console.log(`that took ${Math.round(performance.now() - frozenMs)} ms`)
  await expect("the thawed API server", page, ".headline", isGreen)
  await page.close()

  await judgePast()
  console.log("passed")
} finally {
  stopped.abort()
  await browser.close()
  await cluster.stop()
}
