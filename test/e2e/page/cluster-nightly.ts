// The dashboard on a real cluster, for what a lab lacks: roles, port forwarding that breaks, and an API server that hangs.
import assert from "node:assert/strict"
import fs from "node:fs"
import type { Page } from "playwright-core"
import { runDashboard } from "../../../command/ui/web/run.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { open, startBrowser } from "../../support/browser/chromium.ts"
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

const roleOptions = ["viewer", "debugger"].map(
  (name) => `--set-json=rbac.${name}s=${JSON.stringify([{ kind: "ServiceAccount", name, namespace: "default" }])}`,
)
const isGreen = /No problems found/

try {
  await Promise.all([installTroupe(cluster, ...roleOptions), cluster.apply([buildDemoDeployment(2)])])
  await configureCluster(cluster)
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

  const pid = cluster.processes.pid("kube-apiserver") ?? Number.NaN
  process.kill(pid, "SIGSTOP")
  const frozenMs = performance.now()
  await expect("a frozen API server", page, ".live", /^Stale since .* The API server does not answer/).finally(() =>
    process.kill(pid, "SIGCONT"),
  )
  console.log(`that took ${Math.round(performance.now() - frozenMs)} ms`)
  await expect("the thawed API server", page, ".headline", isGreen)
  console.log("passed")
} finally {
  stopped.abort()
  await browser.close()
  await cluster.stop()
}
