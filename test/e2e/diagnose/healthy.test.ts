// Healthy clusters raise no alarm.
import fs from "node:fs"
import type { ExecutionContext } from "ava"
import { diagnoseServices } from "../../../command/admin/diagnose/diagnose-services.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { type TestLab, startTestLab } from "../../../lab/lab.ts"
import { getDebugSocketPath, getLabNamespace } from "../../../command/admin/connect/local-labs.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { buildLayer2Pool, buildService, systemNamespace } from "../../../lab/objects.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { runIpBatch, runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { podGateway } from "../../support/cli/pod-gateway.ts"
import { kubeconfig, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { labTest, withoutStandIn } from "../../support/lab/support.ts"
import { rule } from "./injected-faults.ts"
import { diagnoseLab } from "./diagnose-lab.ts"
import { listen, startDnsmasq } from "./fixture.ts"

const test = labTest("bird", "birdc", "dnsmasq")

test("diagnose raises no alarm on a healthy single node", async (t) => {
  t.timeout(120_000)
  const lab = await startTestLab(createLabLayout(`alone${process.pid}`, 1), { report: (line) => t.log(line) })
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForArpReply(lab, await actions.addService(lab, "web"))
    await actions.waitForRoute(lab, `${await actions.addService(lab, "shop", "routed")}/32`, ["node-1"])
    await isQuiet(t, lab, 2)
    await fromOtherMachines(t, lab)
  } finally {
    await lab.stop()
  }
})

test("diagnose raises no alarm for varied Services on three nodes, before and after a failover, and finds the one broken Service of 43", async (t) => {
  t.timeout(300_000)
  const lab = await startTestLab(
    createLabLayout(`healthy${process.pid}`, 3),
    { report: (line) => t.log(line) },
    withoutStandIn,
  )
  try {
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const web = await actions.addService(lab, "web")
    const shop = await actions.addService(lab, "shop", "routed")
    await actions.addDualStackService(lab, "pair")
    await actions.waitForArpReply(lab, web)
    const nodes = lab.layout.nodes.map(({ name }) => name)
    await actions.waitForRoute(lab, `${shop}/32`, nodes)

    for (const node of lab.layout.nodes)
      for (const start of [() => startDnsmasq(node), () => listen(node, vpnPort)]) {
        const server = await start()
        t.teardown(() => void server.kill())
      }
    const shapes = otherShapes()
    for (const object of shapes) await lab.kube.apply(object)
    // A sharing key is rightly said to share nothing while the other Service has no address.
    for (const { metadata } of shapes)
      await pollUntil("waiting for an address", 30_000, () => actions.readServiceAddress(lab, metadata.name))

    const all = 3 + shapes.length
    await isQuiet(t, lab, all)
    await throughTheApi(t, lab)
    await checkRuns(t, lab, [
      [["diagnose", "--from", "nodes"], 0, /5 work, 2 not fully tested/],
      [["diagnose"], 0, /^default\/vpn .* no answer was expected; datagrams/],
      [["diagnose", "vpn"], 1, /no answer was expected[^]*the application's own client/],
      [["diagnose", "web"], 0, /\nA reply to ping would show only/],
    ])

    // Fail over by killing the announcing speaker.
    const leader = await actions.waitForArpReply(lab, web)
    await lab.processes.kill(leader)
    await actions.waitForArpReply(lab, web, { not: leader })
    await isQuiet(t, lab, all, [`${leader}: the speaker is not ready`])
    lab.startSpeaker(leader)
    await actions.waitForConvergence(lab)
    await actions.waitForNodeReply(lab, web, leader)

    const routes = Array.from({ length: 231 }, (_, i) => `route replace local 192.0.2.${20 + i} dev lo`)
    const ours = routes.filter((route) => !route.includes(lab.layout.client.address))
    for (const { namespace } of lab.layout.nodes) await runIpBatch(namespace, ours)
    for (const object of buildLayer2Pool("wide", wide)) await lab.kube.apply(object)
    await Promise.all(Array.from({ length: 42 - all }, (_, i) => lab.kube.apply(buildService(`many-${i}`, "wide"))))
    await lastIsDead(t, lab)
  } finally {
    await lab.stop()
  }
})

/** Runs the command as for a real cluster, on several hosts. No second node can test the ports. */
async function fromOtherMachines(t: ExecutionContext, lab: TestLab): Promise<void> {
  const gateway = await podGateway(lab.kube.url)
  gateway.forwards.set("speaker-node-1", getDebugSocketPath(lab.layout, "node-1"))
  const file = `${temporaryDirectory()}/kubeconfig`
  fs.writeFileSync(file, kubeconfig(gateway.url))
  const runs = [
    ["client", "web", {}, "works", /^this machine connects twice to TCP port 80 on node-1$/],
    ["client", "web", { probe: false }, "unknown", /--no-probe/],
    ["client", "shop", {}, "works", /^this machine connects/],
    ["client", "shop", { from: "nodes" }, "unknown", /^--from nodes makes no connection$/],
    ["switch", "shop", {}, "unknown", /^this machine cannot send to /],
    ["node-1", "web", {}, "unknown", /from the node node-1 proves nothing$/],
    ["missing", "web", {}, "unknown", /cannot be entered$/],
  ] as const
  try {
    for (const [host, name, options, state, text] of runs) {
      process.env["TROUPE_CLIENT_NETNS"] = getLabNamespace(lab.layout.name, host)
      const request = { ...options, kubeconfig: file, troupeNamespace: systemNamespace }
      const [found] = (await diagnoseServices(name, request)).diagnoses
      t.is(found?.state, state, found?.line)
      t.regex(found?.steps.at(-1)?.text ?? "", text)
    }
  } finally {
    process.env["TROUPE_CLIENT_NETNS"] = "none"
    await gateway.close()
  }
}

/** The segment's addresses, except for its hosts and the existing pool. */
const wide = ["192.0.2.20-192.0.2.99", "192.0.2.101-192.0.2.199", "192.0.2.220-192.0.2.250"]

async function isQuiet(
  t: ExecutionContext,
  lab: TestLab,
  services: number,
  warnings: readonly string[] = [],
): Promise<void> {
  let found: readonly Diagnosis[] = []
  const alarms = () => found.flatMap(({ state, silent, line }) => (state === "works" || silent ? [] : line))
  await pollUntil("waiting for no alarm", 20_000, async () => {
    found = await diagnoseLab(lab)
    const isWarned = warnings.every((text) => found.some((one) => one.warnings.includes(text)))
    return found.length === services && alarms().length === 0 && isWarned
  }).catch(() => undefined)
  t.deepEqual(alarms(), [])
  t.is(found.length, services)
  // Services that were created a moment ago may need a second attempt.
  const others = found
    .flatMap((one) => one.warnings)
    .filter((text) => !text.startsWith("the last diagnosis attempt found no failure"))
  t.deepEqual([...new Set(others)], warnings)
}

const runTroupe = (lab: TestLab, ...args: readonly string[]) =>
  runProgram(process.execPath, [troupeMain, ...args, "--lab", lab.layout.name], { timeoutMs: 90_000 })

async function checkRuns(
  t: ExecutionContext,
  lab: TestLab,
  runs: readonly (readonly [args: readonly string[], code: number, text: RegExp])[],
): Promise<void> {
  for (const [args, code, text] of runs) {
    const ran = await runTroupe(lab, ...args)
    t.regex(ran.out + ran.error, text)
    t.is(ran.code, code, args.join(" "))
  }
}

/** All Services are tested. Untested ones give exit code 1. */
async function lastIsDead(t: ExecutionContext, lab: TestLab): Promise<void> {
  const dead = await actions.addService(lab, "zulu")
  await actions.waitForArpReply(lab, dead)
  for (const node of lab.layout.nodes) await rule(node, "inet", "input", `ip daddr ${dead} drop`).inject()
  await checkRuns(t, lab, [
    [
      ["diagnose", "--no-probe"],
      1,
      /^43 Services were not fully tested because the network was not probed \(--no-probe\)/,
    ],
    [["diagnose", "--timeout", "1s"], 1, /--timeout was reached/],
    [["diagnose", "svc", "web", "zulu"], 2, /\n2 Services: 1 works, 1 broken\./],
    [["diagnose", "-n", "nope"], 1, /Namespace nope not found/],
    [
      ["status"],
      0,
      /^No problems found in 43 Services, 3 speakers, the controller and the configuration\.\nBased on .* Traffic was not tested/,
    ],
    [["diagnose"], 2, /^default\/zulu does not answer[^]*\n43 Services: 41 work, 1 broken, 1 not fully tested\./],
  ])
  await lab.kube.apply(buildService("pending", "missing"))
  const status = await runTroupe(lab, "status")
  t.regex(status.out, /^1 problem found:\n {2}default\/pending has no address/)
  t.is(status.code, 2)

  // A source that waits for a prefix does not concern Services of other pools.
  const metadata = { name: "six", namespace: systemNamespace }
  const spec = { routerPrefix: { hosts: "::100-::1ff" } }
  await lab.kube.apply({ apiVersion: "troupe.dev/v1beta1", kind: "AddressSource", metadata, spec })
  for (const names of [["web"], ["web", "shop"]]) {
    const ran = await runTroupe(lab, "diagnose", "svc", ...names)
    t.is(ran.code, 0, ran.out)
  }
}

/** OpenVPN's port. An outgoing connection may hold any port from 32768, such as WireGuard's. */
const vpnPort = 1_194

/** Returns two Services that share an address, one with the traffic policy Local, and one with a silent UDP port. */
function otherShapes(): readonly LabObject[] {
  const sharing = (name: string, protocol: "TCP" | "UDP"): LabObject => {
    const one = buildService(name)
    const annotations = { "metallb.io/allow-shared-ip": "one", "metallb.io/loadBalancerIPs": "192.0.2.219" }
    const ports = [{ name: "http", port: protocol === "TCP" ? 80 : 53, protocol }]
    return { ...one, metadata: { ...one.metadata, annotations }, spec: { ...(one["spec"] as object), ports } }
  }
  const [local, vpn] = [buildService("local"), buildService("vpn")]
  return [
    sharing("shares", "TCP"),
    sharing("shares-too", "UDP"),
    { ...local, spec: { ...(local["spec"] as object), externalTrafficPolicy: "Local" } },
    { ...vpn, spec: { ...(vpn["spec"] as object), ports: [{ name: "vpn", port: vpnPort, protocol: "UDP" }] } },
  ]
}

/** Diagnoses through port forwarding, without and with permission for it. */
async function throughTheApi(t: ExecutionContext, lab: TestLab): Promise<void> {
  const gateway = await podGateway(lab.kube.url)
  const kubeconfigFile = `${temporaryDirectory()}/kubeconfig`
  fs.writeFileSync(kubeconfigFile, kubeconfig(gateway.url))
  const runDiagnose = async () =>
    (await diagnoseServices("web", { kubeconfig: kubeconfigFile, troupeNamespace: systemNamespace })).diagnoses
  try {
    const [without] = await runDiagnose()
    t.is(without?.state, "unknown")
    t.regex(
      without?.line ?? "",
      /the network was not probed .*you may not forward ports to Pods in namespace metallb-system/,
    )
    for (const { name } of lab.layout.nodes)
      gateway.forwards.set(`speaker-${name}`, getDebugSocketPath(lab.layout, name))
    const [found] = await runDiagnose()
    t.is(found?.state, "works", found?.line)
  } finally {
    await gateway.close()
  }
}
