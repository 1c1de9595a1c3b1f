import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest, withoutStandIn } from "../../support/lab/support.ts"

const test = labTest("bird", "birdc")

test("status objects match the network, also after the leader is killed", async (t) => {
  t.timeout(240_000)
  const lab = await startTestLab(
    createLabLayout(`status${process.pid}`, 3),
    { report: (line) => t.log(line) },
    withoutStandIn,
  )
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const web = await actions.addService(lab, "web")
    const shop = await actions.addService(lab, "shop", "routed")
    const names = lab.layout.nodes.map(({ name }) => name)
    const leader = await actions.waitForArpReply(lab, web)
    await actions.waitForRoute(lab, `${shop}/32`, names)
    await pollUntil("waiting for the leader in the API", 30_000, async () => (await layer2(lab)) === `web@${leader}`)
    await pollUntil(
      "waiting for its Pod as the owner",
      30_000,
      async () => (await owners(lab)) === `Pod speaker-${leader}`,
    )
    const routers = names.map((name) => `shop@${name} router`).join()
    await pollUntil("waiting for the peers of all nodes in the API", 30_000, async () => (await bgp(lab)) === routers)

    await lab.processes.kill(leader)
    const next = await actions.waitForArpReply(lab, web, { not: leader })
    await pollUntil(
      "waiting for the next leader in the API, alone",
      30_000,
      async () => (await layer2(lab)) === `web@${next}`,
    )
    // Each node writes its own BGP status, and the killed node's status is deleted only with its Pod.
    await pollUntil("waiting for the peers of all nodes still", 30_000, async () => (await bgp(lab)) === routers)
    lab.startSpeaker(leader)
    t.is(await actions.waitForNodeReply(lab, web, leader), leader)
    await pollUntil(
      "waiting for the old leader in the API again",
      30_000,
      async () => (await layer2(lab)) === `web@${leader}`,
    )
  } finally {
    await lab.stop()
  }
})

const objects = (lab: TestLab, plural: string): Promise<readonly LabObject[]> =>
  lab.kube.list(`/apis/metallb.io/v1beta1/namespaces/metallb-system/${plural}`)

const owners = async (lab: TestLab): Promise<string> =>
  (await objects(lab, "servicel2statuses"))
    .flatMap(({ metadata }) => (metadata as Owned).ownerReferences ?? [])
    .map(({ kind, name }) => `${kind} ${name}`)
    .join()

interface Owned {
  readonly ownerReferences?: readonly { readonly kind: string; readonly name: string }[]
}

interface ObjectStatus {
  readonly node?: string
  readonly serviceName?: string
  readonly peers?: readonly string[]
}

const statuses = async (lab: TestLab, plural: string): Promise<ObjectStatus[]> =>
  (await objects(lab, plural)).map(({ status }) => (status ?? {}) as ObjectStatus)

const layer2 = async (lab: TestLab): Promise<string> =>
  (await statuses(lab, "servicel2statuses")).map(({ node, serviceName }) => `${serviceName}@${node}`).join()

const bgp = async (lab: TestLab): Promise<string> =>
  (await statuses(lab, "servicebgpstatuses"))
    .map(({ node, serviceName, peers }) => `${serviceName}@${node} ${peers?.join(" ")}`)
    .sort()
    .join()
