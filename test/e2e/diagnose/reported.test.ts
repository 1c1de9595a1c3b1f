// Faults from users' bug reports, side by side in one lab. None may be called healthy or get a wrong certain cause.
import type { ExecutionContext } from "ava"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import * as actions from "../../../lab/actions.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { getServiceIps } from "../../../lab/observe.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest } from "../../support/lab/support.ts"
import { isNightly } from "../../support/requires.ts"
import { clientFaults } from "./client-faults.ts"
import { connectionFaults } from "./connection-faults.ts"
import { diagnoseLab, findContradiction } from "./diagnose-lab.ts"
import { rule, sh } from "./injected-faults.ts"
import { pathFaults } from "./path-faults.ts"
import { reportedFaults } from "./reported-faults.ts"
import { Fixture } from "./fixture.ts"

const test = labTest("bird", "birdc", "nft", "dnsmasq")

const verdictOf = (found: Diagnosis | undefined) =>
  found?.state === "broken" ? `${found.certainty} ${found.cause}` : found?.state

/** Each lab needs a name of its own, because a process reads a kubeconfig only once. */
let labs = 0

/** Builds the faults in a new lab, and checks their verdicts. Returns the lab and the address of its Service `contested`. */
async function checkFaults(t: ExecutionContext, listFaults: typeof reportedFaults, minReports: number) {
  t.timeout(240_000)
  const lab = await startTestLab(createLabLayout(`reported${process.pid}-${++labs}`, 3), { report: () => undefined })
  t.teardown(() => lab.stop())
  await actions.applyConfiguration(lab)
  await actions.waitForConvergence(lab)
  const faults = Object.entries(listFaults(lab.layout))
  t.true(faults.filter(([, { report }]) => report !== undefined).length >= minReports)
  for (const [i, [name, { build }]] of faults.entries()) {
    const scenario = new Fixture(lab, name, i + 1)
    t.teardown(() => scenario.servers.forEach((server) => void server.kill()))
    await build(scenario)
  }
  // The daemons handle changes in order, so they have seen all faults when they announce this Service.
  const last = await actions.addService(lab, "contested", "routed")
  await actions.waitForRoute(
    lab,
    `${last}/32`,
    lab.layout.nodes.map(({ name }) => name),
  )
  await waitForBgpStatuses(lab)

  // A gratuitous ARP or an earlier fixture must not spare the client its own request.
  await sh(lab.layout.client, "ip neighbor flush all")
  const all = await diagnoseLab(lab)
  const wrong = faults.map(async ([name, { verdict, line = /./, fix = /(?:)/, from }]) => {
    const found = (from === undefined ? all : await diagnoseLab(lab, name, from)).find(
      ({ service }) => service === `default/${name}`,
    )
    if (verdictOf(found) === verdict && line.test(found?.line ?? "") && fix.test(found?.fix[0]?.text ?? "")) return []
    t.log(name, found)
    return [`${verdictOf(found)}: ${found?.line}`]
  })
  const contradictions = all.map((found) => findContradiction(lab, found))
  t.deepEqual((await Promise.all([...wrong, ...contradictions])).flat(), [])
  return { lab, last, all }
}

// These need a lab of their own, because gossip carries only 16 MACs of a node, and each segment adds one.
test("each fault on the path gets the right verdict in the first run", async (t) => {
  await checkFaults(t, (layout) => ({ ...pathFaults(layout), ...clientFaults(layout) }), 9)
})

test("a fault that one handshake does not show gets the right verdict in every run", async (t) => {
  const { lab } = await checkFaults(t, connectionFaults, 0)
  for (let run = 0; run < (isNightly ? 20 : 0); run++) {
    const found = await Promise.all(["layer2", "bgp", "in-turns"].map((name) => diagnoseLab(lab, `one-way-${name}`)))
    for (const [one] of found) t.is(one?.cause, "some-connections-fail", one?.line)
    t.timeout(60_000)
  }
})

test("each reported fault gets the right verdict in the first run", async (t) => {
  const { lab, last, all } = await checkFaults(t, reportedFaults, 20)
  const intercepted = all.find(({ service }) => service === "default/ebpf-data-plane")
  t.is(intercepted?.steps.find(({ step }) => step === "ingress")?.result, "passed")

  // `troupe diagnose` needs three recorded overwrites. The address changes, because the controller takes a repeated
  // one for a stale copy until its own write is acknowledged.
  for (let round = 0; round < 5; round++) {
    await overwriteStatus(lab, "contested", `192.0.2.${11 + (round % 3)}`)
    await pollUntil("waiting for the controller to restore the address", 20_000, async () =>
      (await lab.kube.list("/api/v1/namespaces/default/services")).some((one) => getServiceIps(one).includes(last)),
    )
  }
  const [contested] = await diagnoseLab(lab, "contested")
  t.regex(contested?.line ?? "", /another program \("k3s"\) also writes status\.loadBalancer/)
  await rule(lab.layout.router, "inet", "forward", `ip daddr ${last} drop`).inject()
  t.regex((await diagnoseLab(lab, "contested"))[0]?.line ?? "", /router does not forward to the nodes/)
  for (const text of [/field manager "k3s"/, /has the master interface br1\. Add br1/])
    await pollUntil(`waiting for an Event with ${text}`, 20_000, async () =>
      (await lab.kube.list("/api/v1/namespaces/default/events")).some(
        ({ type, message }) => type === "Warning" && text.test(String(message)),
      ),
    )
})

/** The verdict on an aggregate reads the neighbor's status objects, which the speakers write after they have sent the routes. */
const waitForBgpStatuses = (lab: TestLab) =>
  pollUntil("waiting for the ServiceBGPStatus objects", 20_000, async () => {
    const objects = await lab.kube.list("/apis/metallb.io/v1beta1/servicebgpstatuses")
    const names = objects.map(({ status }) => (status as { serviceName?: string } | undefined)?.serviceName)
    // An object gets its status in a second request.
    return !names.includes(undefined) && names.filter((name) => name === "contested").length === lab.layout.nodes.length
  })

/** Writes a node's address into the status, as ServiceLB of k3s does. */
const overwriteStatus = (lab: TestLab, name: string, ip: string) =>
  fetch(`${lab.kube.url}/api/v1/namespaces/default/services/${name}/status?fieldManager=k3s`, {
    method: "PATCH",
    headers: { "content-type": "application/merge-patch+json" },
    body: JSON.stringify({ status: { loadBalancer: { ingress: [{ ip }] } } }),
  })
