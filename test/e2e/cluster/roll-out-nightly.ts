// A Service with the policy Local moves to another node, with each BGP backend, over eBGP and iBGP. The router always has a route.
import assert from "node:assert/strict"
import { waitForRoute } from "../../../lab/actions.ts"
import { type Host, nodeAsn, routerAsn } from "../../../lab/layout.ts"
import { buildEndpointSlice, systemNamespace } from "../../../lab/objects.ts"
import { readKernelNextHops } from "../../../lab/router.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { startCluster } from "../../dev-cluster/cluster.ts"
import { setFrrImage } from "../../dev-cluster/frr-image.ts"
import { addClusterService, configureCluster, installTroupe } from "../../dev-cluster/troupe.ts"
import { frrK8sNamespace, installFrrK8s } from "./frr-k8s.ts"
import { editRouter, listRouteLosses } from "./migration-watch.ts"

const say = (line: string) => console.log(`${process.uptime().toFixed(0).padStart(4)} s  ${line}`)
const cluster = await startCluster({ name: "rollout", nodes: 2, frr: true, onProgress: say })
const [first, second] = cluster.layout.nodes
assert(first !== undefined && second !== undefined)

const backends = {
  "built-in": "speaker.frr.enabled=false",
  "built-in without connection draining": "speaker.connectionDraining.enabled=false",
  FRR: "speaker.frr.enabled=true",
  "frr-k8s": `frrk8s.external=true,frrk8s.namespace=${frrK8sNamespace}`,
}

/** Writes the Service's endpoints. No Pods are needed, because only the router is asked. */
async function setEndpoints(ready: Host, terminating?: Host): Promise<void> {
  const build = (node: Host) => buildEndpointSlice({ namespace: "default", name: "shop" }, "IPv4", [node])
  const list = (node: Host) => build(node)["endpoints"] as object[]
  const conditions = { ready: false, serving: true, terminating: true }
  const ending = terminating === undefined ? [] : list(terminating).map((one) => ({ ...one, conditions }))
  await cluster.apply([{ ...build(ready), endpoints: [...list(ready), ...ending] }])
}

/** Sets the router's AS number on both sides. */
async function setRouterAsn(asn: number, honorsCommunity: boolean): Promise<void> {
  const filter = honorsCommunity ? "filter { if (65535, 0) ~ bgp_community then bgp_local_pref = 0; accept; }" : "all"
  await editRouter(cluster, (text) =>
    text
      .replaceAll(/(local \S+ as) .*/g, `$1 ${asn}; direct;`)
      .replaceAll(/ipv4 \{ import .* export none;/g, `ipv4 { import ${filter}; export none;`),
  )
  const patch = `--patch=${JSON.stringify({ spec: { peerASN: asn } })}`
  await cluster.kubectl(["--namespace", systemNamespace, "patch", "bgppeer/router", "--type=merge", patch])
}

/** Waits until the router has routes from the nodes in `heard`, and forwards only to `used`. */
async function expectRoutes(ip: string, heard: readonly Host[], used: readonly Host[]): Promise<void> {
  await waitForRoute(
    cluster,
    `${ip}/32`,
    heard.map(({ name }) => name),
    120_000,
  )
  const isUsed = async () =>
    (await readKernelNextHops(cluster.layout, `${ip}/32`)).toSorted().join() ===
    used.map(({ address }) => address).join()
  await pollUntil(`waiting for the router to use only ${used.map(({ name }) => name).join(" and ")}`, 60_000, isUsed)
}

try {
  await installTroupe(cluster)
  await configureCluster(cluster, { gracefulRestart: false })
  const { ipv4 } = await addClusterService(cluster, "shop", "routed", { selector: {}, externalTrafficPolicy: "Local" })

  for (const [backend, values] of Object.entries(backends)) {
    if (backend === "frr-k8s") await installFrrK8s(cluster)
    await installTroupe(cluster, "--reset-values", setFrrImage(), `--set=${values}`)
    for (const [kind, asn] of Object.entries({ iBGP: nodeAsn, eBGP: routerAsn })) {
      // The frr-k8s under test cannot prepend, so an eBGP router has only the community to go by.
      await setRouterAsn(asn, backend === "frr-k8s" && kind === "eBGP")
      await setEndpoints(first)
      await expectRoutes(ipv4, [first], [first])
      const losses = listRouteLosses(cluster, ipv4)

      await setEndpoints(second, first)
      await expectRoutes(ipv4, [first, second], backend.includes("without") ? [first, second] : [second])
      await setEndpoints(second)
      await expectRoutes(ipv4, [second], [second])
      assert.deepEqual(listRouteLosses(cluster, ipv4), losses)
      say(`${backend}, ${kind}: the router has changed to the new node, and always had a route`)
    }
  }
} finally {
  await cluster.stop()
}
