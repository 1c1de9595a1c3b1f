import { frrActor } from "../../../../actors/frr/frr.ts"
import type { BgpCommand } from "../../../../actors/session/messages.ts"
import { createClusterApi } from "../../../../kubernetes/client/cluster-api.ts"
import { loadApiClient } from "../../../../kubernetes/client/connection/load.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { memoryLog } from "../../../support/kubernetes/client/fake-api.ts"
import { findApiServerBinaries, startKubeApiServer } from "../../../dev-cluster/programs/api-server.ts"
import { frrK8sBuild, frrSidecar, kubeApiServerProgram } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"
import { exampleRouter, withSession } from "../../../support/frr/examples.ts"
import { apply, kubectl, namespace, nodeName, startFrrK8s } from "../../../support/frr/frr-k8s/start.ts"
import { frrAndRouter, routeAt, routesAt } from "../../../support/frr/network.ts"

const found = await findApiServerBinaries()
const test = requires(frrSidecar, kubeApiServerProgram, frrK8sBuild)

test("real frr-k8s advertises the routes, reports sessions and errors, and is cleaned up at the end", async (t) => {
  t.timeout(600_000)
  if (typeof found === "string") return t.fail(found)
  const site = await frrAndRouter((end) => t.teardown(end))
  const { kubeconfig, stop } = await startKubeApiServer(found)
  t.teardown(stop)
  const frrK8s = await startFrrK8s(site, kubeconfig)
  t.teardown(frrK8s.stop)
  const cluster = await loadApiClient({ kubeconfig })
  if (!cluster.ok) return t.fail(cluster.error)
  const api = createClusterApi(cluster.value, { namespace, log: memoryLog() })
  const host = api.frrK8s({ namespace, nodeName })
  const actor = frrActor as unknown as Actor<unknown, unknown, BgpCommand>
  const speaker = startSpeaker({ backend: { kind: "inline", actor, config: { host } } })
  t.teardown(async () => {
    await speaker.system.stop()
    await api.stop()
    await cluster.value.close()
  })

  const prefix = "198.51.100.7/32"
  const peer = withSession(exampleRouter, { connectSeconds: 1 })
  // Each change must reach the router before the next. frr-k8s rewrites frr.conf in place, so a reload that is still running
  // may read an empty file. FRR then drops the session without a NOTIFICATION, and the router keeps the route for two minutes.
  const arrives = (community: string) =>
    until(
      () => routeAt(site, prefix).includes(`BGP.community: (${community})\n`),
      () => `the router has the route with ${community}: ${routeAt(site, prefix)}${frrK8s.output()}`,
    )
  speaker.want(peer)
  await arrives("64512,10")
  await speaker.reached("router", "established", 60_000)

  const bgp = { routers: [{ asn: 64512, neighbors: [{ address: "192.0.2.254", asn: 64999 }] }] }
  const other = { kind: "FRRConfiguration", metadata: { name: "of-another-team", namespace }, spec: { bgp } }
  await apply(kubeconfig, { apiVersion: "frrk8s.metallb.io/v1beta1", ...other })
  const problem = () => speaker.reports.at(-1)?.problem ?? ""
  await until(
    () => problem().includes("FRRConfiguration of-another-team"),
    () => `the rejection is reported: ${problem()}`,
  )
  t.true(routesAt(site).includes(prefix), "FRR goes on with the last good configuration")
  await kubectl(kubeconfig, ["--namespace", namespace, "delete", "frrconfiguration", "of-another-team"])
  await until(
    () => problem() === "",
    () => `nothing is wrong any more: ${problem()}`,
  )

  // The version under test is older than the field for prepends.
  const prepending = (community: string) => ({
    ...peer,
    routes: [{ localPref: 0, communities: [community], prepend: 2, prefixes: [prefix] }],
  })
  speaker.want(prepending("64512:20"))
  await until(
    () => problem().includes("Upgrade it to 0.0.27"),
    () => `the lost prepends are reported: ${problem()}`,
  )
  await arrives("64512,20")
  speaker.want(prepending("65535:0"))
  await until(
    () => problem() === "",
    () => `GRACEFUL_SHUTDOWN works without them: ${problem()}`,
  )
  await arrives("65535,0")

  speaker.want()
  await until(
    () => routesAt(site).length === 0,
    () => `the router has nothing left: ${frrK8s.output()}`,
  )
})
