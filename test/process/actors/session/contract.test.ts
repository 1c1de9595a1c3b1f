import type { ExecutionContext } from "ava"
import { frrActor } from "../../../../actors/frr/frr.ts"
import type { BgpCommand } from "../../../../actors/session/messages.ts"
import { isObject, type JsonObject, asArray, getObjectAt, asStringArray } from "../../../../common/json.ts"
import type { Actor } from "../../../../supervision/actor.ts"
import { frrK8sDefinitions } from "../../../support/frr/kinds.ts"
import { embeddedCluster, ours, send } from "../../../support/kubernetes/client/embedded-cluster.ts"
import { type Backend, testBackendContract } from "../../../support/session/contract.ts"
import { startFakePeer } from "../../../support/session/fake-peer.ts"
import { startSpeaker } from "../../../support/session/system.ts"

// test/integration/actors/frr/contract.test.ts covers the FRR sidecar.

const session = { myASN: 64512, peerASN: 64513, address: "127.0.0.1", port: 179, holdSeconds: 90 }

async function native(t: ExecutionContext): Promise<Backend> {
  const fake = await startFakePeer()
  const speaker = startSpeaker()
  t.teardown(async () => {
    await speaker.system.stop()
    fake.close()
  })
  return {
    speaker,
    router: (...routes) => ({ name: "router", session: { ...session, port: fake.port }, routes }),
    lose: () => fake.connections.at(-1)?.socket.destroy(),
    routes: () => (fake.connections.at(-1)?.ended === true ? [] : fake.routes()),
  }
}

/** A fake frr-k8s on an API server. It reports each desired session as established. */
async function frrK8s(t: ExecutionContext): Promise<Backend> {
  const { server, client } = await embeddedCluster(t)
  for (const one of frrK8sDefinitions)
    await send(server, "POST", "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", one, "application/json")

  const group = "frrk8s.metallb.io/v1beta1"
  const nodeName = "node-a"
  const routers = (): readonly JsonObject[] => {
    const [configuration] = server.objects.list(group, "FRRConfiguration", ours)
    return asArray(getObjectAt(configuration, "spec", "bgp")["routers"]).filter(isObject)
  }
  const routes = () => routers().flatMap((router) => asStringArray(router["prefixes"]))

  let lost = false
  let output = ""
  const standIn = setInterval(() => {
    const peers = routers().flatMap((router) => asArray(router["neighbors"]).map((one) => getObjectAt(one)["address"]))
    // The session stays down until the loss is reported, because changes in quick succession may be merged.
    lost &&= speaker.session("router")?.state === "established"
    const bgpStatus = lost ? "Active" : "Established"
    const now = JSON.stringify([peers, routes(), bgpStatus])
    if (now === output) return
    output = now
    const runningConfig = routes().map((prefix) => `  network ${prefix}\n`)
    const about = { apiVersion: group, metadata: { name: nodeName } }
    server.objects.put({ ...about, kind: "FRRNodeState", status: { runningConfig: runningConfig.join("") } })
    const metadata = { name: "first", namespace: ours, labels: { "frrk8s.metallb.io/node": nodeName } }
    const status = { peer: peers[0], bgpStatus, bfdStatus: "N/A" }
    server.objects.put({ ...about, kind: "BGPSessionState", metadata, status })
  }, 20)

  const { api } = await client()
  const host = api.frrK8s({ namespace: ours, nodeName })
  const actor = frrActor as unknown as Actor<unknown, unknown, BgpCommand>
  const speaker = startSpeaker({ backend: { kind: "inline", actor, config: { host } } })
  t.teardown(async () => {
    clearInterval(standIn)
    await speaker.system.stop()
  })

  return {
    speaker,
    router: (...routes) => ({ name: "router", session, routes }),
    lose: () => (lost = true),
    routes,
  }
}

testBackendContract("our own session", native)
testBackendContract("frr-k8s", frrK8s)
