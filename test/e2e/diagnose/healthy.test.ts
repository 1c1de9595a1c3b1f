// No word of alarm where all is well, whatever the cluster looks like.
import fs from "node:fs"
import type { ExecutionContext } from "ava"
import { diagnoseServices } from "../../../admin/diagnose/diagnose-services.ts"
import * as actions from "../../../lab/actions.ts"
import type { KubeObject } from "../../../lab/kube.ts"
import { type Lab, startLab } from "../../../lab/lab.ts"
import { debugSocket } from "../../../admin/connect/local-labs.ts"
import { layout } from "../../../lab/layout.ts"
import { layer2Pool, service, systemNamespace } from "../../../lab/objects.ts"
import { ipBatch } from "../../../lab/run.ts"
import { until } from "../../../lab/wait.ts"
import { podGateway } from "../../support/cli/pod-gateway.ts"
import { kubeconfig, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { labTest } from "../../support/lab/support.ts"
import { lookAt } from "./look.ts"

const test = labTest("bird", "birdc")

test("one node", async (t) => {
  t.timeout(60_000)
  const lab = await startLab(layout(`alone${process.pid}`, 1), { said: (line) => t.log(line) })
  try {
    await actions.applyConfiguration(lab)
    await actions.arpAnswerer(lab, await actions.addService(lab, "web"))
    await actions.routedVia(lab, `${await actions.addService(lab, "shop", "routed")}/32`, ["node-1"])
    await isQuiet(t, lab, 2)
  } finally {
    await lab.stop()
  }
})

test("three nodes, and Services of many shapes: before and after a fail-over, from anywhere, and 200 of them", async (t) => {
  t.timeout(120_000)
  const lab = await startLab(layout(`healthy${process.pid}`, 3), { said: (line) => t.log(line) })
  try {
    await actions.applyConfiguration(lab)
    await actions.speakersAgree(lab)
    const web = await actions.addService(lab, "web")
    const shop = await actions.addService(lab, "shop", "routed")
    await actions.addDualStackService(lab, "pair")
    await actions.arpAnswerer(lab, web)
    const nodes = lab.layout.nodes.map(({ name }) => name)
    await actions.routedVia(lab, `${shop}/32`, nodes)
    const shapes = otherShapes()
    for (const object of shapes) await lab.kube.apply(object)
    const all = 3 + shapes.length
    await isQuiet(t, lab, all)
    await throughTheApi(t, lab)

    // The next node has the address now, and nobody hears the one before.
    const leader = await actions.arpAnswerer(lab, web)
    await lab.processes.kill(leader)
    await actions.arpAnswerer(lab, web, { not: leader })
    await isQuiet(t, lab, all)
    lab.startSpeaker(leader)
    await actions.speakersAgree(lab)
    await actions.answersAgain(lab, web, leader)

    const routes = Array.from({ length: 231 }, (_, i) => `route replace local 192.0.2.${20 + i} dev lo`)
    const ours = routes.filter((route) => !route.includes(lab.layout.client.address))
    for (const { namespace } of lab.layout.nodes) await ipBatch(namespace, ours)
    for (const object of layer2Pool("wide", wide)) await lab.kube.apply(object)
    await Promise.all(Array.from({ length: 200 - all }, (_, i) => lab.kube.apply(service(`many-${i}`, "wide"))))
    await isQuiet(t, lab, 200)
  } finally {
    await lab.stop()
  }
})

/** The segment, without its hosts and the pool that is there. */
const wide = ["192.0.2.20-192.0.2.99", "192.0.2.101-192.0.2.199", "192.0.2.220-192.0.2.250"]

async function isQuiet(t: ExecutionContext, lab: Lab, services: number): Promise<void> {
  let loud: readonly string[] = []
  let seen = 0
  await until("no word of alarm", 20_000, async () => {
    const found = await lookAt(lab)
    // Of many Services the network is looked at for some only.
    seen = found.filter(({ state }) => state === "works").length
    loud = found.flatMap(({ state, line, notes }) => (state === "broken" || notes.length > 0 ? [line, ...notes] : []))
    return found.length === services && loud.length === 0 && seen > 0
  }).catch(() => undefined)
  t.deepEqual(loud, [])
  t.true(services > 20 ? seen > 0 : seen === services, `${seen} of ${services} work`)
}

/** Two that share an address, and one whose traffic stays on the node. */
function otherShapes(): readonly KubeObject[] {
  const sharing = (name: string, protocol: "TCP" | "UDP"): KubeObject => {
    const one = service(name)
    const annotations = { "metallb.io/allow-shared-ip": "one", "metallb.io/loadBalancerIPs": "192.0.2.219" }
    const ports = [{ name: "http", port: 80, protocol }]
    return { ...one, metadata: { ...one.metadata, annotations }, spec: { ...(one["spec"] as object), ports } }
  }
  const local = service("local")
  return [
    sharing("shares", "TCP"),
    sharing("shares-too", "UDP"),
    { ...local, spec: { ...(local["spec"] as object), externalTrafficPolicy: "Local" } },
  ]
}

/** With a kubeconfig and port forwarding. Without the right to that, the objects have to do. */
async function throughTheApi(t: ExecutionContext, lab: Lab): Promise<void> {
  const gateway = await podGateway(lab.kube.url, "a-token")
  const kubeconfigFile = `${temporaryDirectory()}/kubeconfig`
  fs.writeFileSync(kubeconfigFile, kubeconfig(gateway.url, { user: { token: "a-token" } }))
  const ask = () => diagnoseServices("web", { kubeconfig: kubeconfigFile, troupeNamespace: systemNamespace })
  try {
    const [without] = await ask()
    t.is(without?.state, "unseen")
    t.regex(without?.line ?? "", /not looked at the network: .*you may not forward ports to Pods of metallb-system/)
    for (const { name } of lab.layout.nodes) gateway.forwards.set(`speaker-${name}`, debugSocket(lab.layout, name))
    const [found] = await ask()
    t.is(found?.state, "works", found?.line)
  } finally {
    await gateway.close()
  }
}
