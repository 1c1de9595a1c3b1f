import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import fs from "node:fs"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { killAndWait } from "../../dev-cluster/process.ts"
import { open, screenshot, startBrowser } from "../../support/browser/chromium.ts"

/** Writes the kubeconfig of a user who can change nothing, and returns its path. */
async function addWatcher(cluster: DevCluster): Promise<string> {
  const rules = [{ apiGroups: ["*"], resources: ["*"], verbs: ["get", "list", "watch"] }]
  const metadata = { name: "watcher" }
  await cluster.apply([{ apiVersion: "rbac.authorization.k8s.io/v1", kind: "ClusterRole", metadata, rules }])
  await cluster.kubectl(["create", "serviceaccount", "watcher"])
  const binding = ["watcher", "--clusterrole=watcher", "--serviceaccount=default:watcher"]
  await cluster.kubectl(["create", "clusterrolebinding", ...binding])

  const token = (await cluster.kubectl(["create", "token", "watcher"])).trim()
  const admin = JSON.parse(fs.readFileSync(cluster.kubeconfig, "utf8")) as { users: object[] }
  const file = `${cluster.layout.directory}/watcher.kubeconfig`
  fs.writeFileSync(file, JSON.stringify({ ...admin, users: [{ ...admin.users[0], user: { token } }] }))
  return file
}

/** Checks that `troupe dashboard` shows both problems: the Service `new` finds the pool full, and `web` has no Pods. */
export async function checkDashboard(cluster: DevCluster): Promise<void> {
  const { command, args } = buildTroupeCommand("dashboard", `--kubeconfig=${await addWatcher(cluster)}`)
  const env = { ...process.env, TROUPE_CLIENT_NETNS: cluster.layout.client.namespace }
  const browser = await startBrowser()
  const dashboard = spawn(command, args, { env, stdio: ["ignore", "pipe", "inherit"] })
  try {
    let out = ""
    dashboard.stdout.on("data", (chunk) => (out += chunk))
    const address = await pollUntil(
      "waiting for the dashboard's URL",
      60_000,
      async () => /http\S+(?=\s)/.exec(out)?.[0],
    )

    const errors: string[] = []
    const page = await open(browser, address, errors)
    const texts = [
      "default/new has no address: pool segment has no free address",
      "default/web: not announced, because there are no endpoints",
      "This cluster runs MetalLB",
    ]
    for (const text of texts) await page.getByText(text).waitFor()
    assert.match(await page.locator("[data-router=router]").innerText(), /BGP sessions unknown.*198\.51\.100\.1/s)
    await page.setViewportSize({ width: 1280, height: 650 })
    await screenshot(page, "dashboard-metallb")
    assert.deepEqual(errors, [])
  } finally {
    await killAndWait(dashboard)
    await browser.close()
  }
}
