import fs from "node:fs"
import type { ExecutionContext } from "ava"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { troupe } from "../../support/lab/support.ts"
import { until } from "../../support/until.ts"

/** Runs `troupe chaos` against the Services `web` and `shop` as a user who gets the Role troupe-chaos only later. */
export async function checkChaos(t: ExecutionContext, cluster: DevCluster): Promise<void> {
  const kubectl = async (line: string) =>
    (await cluster.kubectl([`--namespace=${systemNamespace}`, ...line.split(" ")])).trim()
  const url = "http://127.0.0.1:17472/debug/actors/kill?path=/history"
  const debugToken = await kubectl("create token default --audience=troupe.dev/debug")
  for (const [token, status] of [["", "401"] as const, [debugToken, "403"] as const]) {
    const curl = ["-sXPOST", "-o/dev/null", "-w%{http_code}", `-HAuthorization: Bearer ${token}`, url]
    t.is((await cluster.inNode("node-1", "curl", curl)).out, status)
  }

  const subject = `--serviceaccount=${systemNamespace}:tester`
  await kubectl("create serviceaccount tester")
  await kubectl(`create clusterrolebinding tester --clusterrole=view ${subject}`)
  const kubeconfig = `${cluster.layout.directory}/tester.kubeconfig`
  const config = JSON.parse(fs.readFileSync(`${cluster.layout.directory}/node-1/kubeconfig`, "utf8")) as {
    users: { user: { token: string } }[]
  }
  for (const { user } of config.users) user.token = await kubectl("create token tester")
  fs.writeFileSync(kubeconfig, JSON.stringify(config))
  const under = ["ip", "netns", "exec", cluster.layout.client.namespace]
  const run = () =>
    troupe(["chaos", "web", "shop", "--namespace=default", `--kubeconfig=${kubeconfig}`, "--seed=1", "--duration=5s"], {
      under,
    }).ended

  const refused = await run()
  t.is(refused.code, 1, refused.out)
  t.regex(refused.out, /the Role troupe-chaos grants it/)
  await kubectl(`create rolebinding tester --role=troupe-chaos ${subject}`)
  // The API server authorizes from a cache.
  const user = `--as=system:serviceaccount:${systemNamespace}:tester`
  await until(() => succeeds(kubectl(`auth can-i create pods --subresource=portforward ${user}`)))
  const { code, out } = await run()
  t.log(out)
  t.is(code, 0, out)
}
