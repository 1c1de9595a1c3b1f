// Injects faults into a lab. `troupe diagnose` must name each one, and pass after the repair.
import type { ExecutionContext } from "ava"
import { reachableCondition } from "../../../decisions/service-conditions.ts"
import type { Diagnosis, DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import { isObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import * as actions from "../../../lab/actions.ts"
import { getTestLabNode, type TestLab, startTestLab } from "../../../lab/lab.ts"
import { createLabLayout } from "../../../lab/layout.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { labTest } from "../../support/lab/support.ts"
import { brokenServices } from "./broken-services.ts"
import { injectedFaults, rule, sh } from "./injected-faults.ts"
import { diagnoseLab, findContradiction, listLabFindings } from "./diagnose-lab.ts"

const test = labTest("bird", "birdc", "nft", "arping")
/** `FAULTS=proxy_arp npm test -- …` runs only the faults whose name contains the value. */
const only = process.env["FAULTS"]

test("diagnose names each injected fault", async (t) => {
  t.timeout(300_000)
  const lab = await startTestLab(createLabLayout(`diagnose${process.pid}`, 3), { report: (line) => t.log(line) })
  try {
    // proxy_arp needs forwarding. If only its node forwarded, that one would draw the addresses.
    for (const node of lab.layout.nodes) await sh(node, "sysctl -qw net.ipv4.ip_forward=1")
    await actions.applyConfiguration(lab)
    await actions.waitForConvergence(lab)
    const web = await actions.addService(lab, "web")
    const shop = await actions.addService(lab, "shop", "routed")
    const nodes = lab.layout.nodes.map(({ name }) => name)
    await actions.waitForRoute(lab, `${shop}/32`, nodes)
    const withoutReply = await withoutReplies(lab)
    if (only === undefined) await sideBySide(t, lab)
    await oneByOne(t, lab, web, withoutReply)
  } finally {
    await lab.stop()
  }
})

/** Creates a Service whose ARP replies are dropped. Returns a function that waits for its Reachable condition. */
async function withoutReplies(lab: TestLab): Promise<() => Promise<string>> {
  const address = await actions.addService(lab, "unheard")
  await actions.waitForArpReply(lab, address)
  const drops = `arp operation reply arp saddr ip ${address} drop`
  await rule(lab.layout.switch, "bridge", "forward", drops, "unheard").inject()
  return () =>
    pollUntil("waiting for the speakers to have noticed", 60_000, async () => {
      const services = await lab.kube.list("/api/v1/namespaces/default/services")
      const service = services.find(({ metadata }) => metadata.name === "unheard")
      const all = asArray(getObjectAt(service, "status")["conditions"]).filter(isObject)
      const reported = all.find(
        ({ type, status }) => type === reachableCondition.type && status === reachableCondition.status,
      )
      return reported && asString(reported["message"])
    })
}

/** Diagnoses all broken Services at once. Each must get its own cause. */
async function sideBySide(t: ExecutionContext, lab: TestLab): Promise<void> {
  const broken = brokenServices(lab.layout)
  for (const { objects } of Object.values(broken)) for (const object of objects) await lab.kube.apply(object)
  const expected = Object.entries(broken).map(([name, { cause }]) => `${name}: ${cause}`)
  let found: readonly Diagnosis[] = []
  const causes = () =>
    Object.keys(broken).map((name) => `${name}: ${found.find(({ service }) => service === `default/${name}`)?.cause}`)
  await pollUntil("waiting for every fault to be named", 20_000, async () => {
    found = await diagnoseLab(lab)
    return causes().join() === expected.join()
  }).catch(() => undefined)
  t.deepEqual(causes(), expected)
  for (const [name, { line }] of Object.entries(broken)) {
    const one = found.find(({ service }) => service === `default/${name}`)
    const reported = one?.line.replace(/ at \d+\.\d+\.\d+\.\d+/, " at ADDRESS").replace(/node node-\d/, "node NODE")
    t.is(reported, `default/${name} ${line}`)
    t.true(one !== undefined && one.fix.length + one.candidates.length > 0, name)
  }
  // A BGPPeer that is down would be a second cause for the faults that follow.
  for (const { objects } of Object.values(broken))
    for (const object of objects) if (object.kind === "BGPPeer") await lab.kube.remove(object)
}

/** No daemon holds evidence of these, or only after many seconds. Every other fault must show in the views that send no traffic. */
const foundByTraffic = new Set<DiagnosisCause>([
  "arp-replies-lost",
  "arp-requests-lost",
  "arp-broadcasts-lost",
  "segment-split",
  "node-kernel-answers",
  "node-proxies-arp",
  "node-drops-traffic",
  "node-refuses-traffic",
  "router-has-no-route",
  "reverse-path-filter",
])

/** Injects and repairs each network fault in turn. */
async function oneByOne(
  t: ExecutionContext,
  lab: TestLab,
  web: string,
  withoutReply: () => Promise<string>,
): Promise<void> {
  const name = await actions.waitForArpReply(lab, web)
  const leader = getTestLabNode(lab.layout, name)
  const other = lab.layout.nodes.find((node) => node !== leader) ?? leader

  const wrong: string[] = []
  const faults = Object.entries(injectedFaults({ lab, web, leader, other }))
  for (const [fault, injected] of faults.filter(([fault]) => only === undefined || fault.includes(only))) {
    const { service, cause, line, fix = /(?:)/, from, inject, repair } = injected
    // The last faults stop the daemons that would detect anything.
    if (repair === undefined && service === "late")
      t.regex(await withoutReply(), /^default\/unheard does not answer at [\d.]+: the ARP replies from node-\d are /)

    const began = performance.now()
    const known = wrong.length
    let found: Diagnosis | undefined
    const isNamed = async () => {
      await lab.network.client.forgetMac(web)
      found = (await diagnoseLab(lab, service, from))[0]
      return (
        found?.cause === cause &&
        line.test(found.line.replace(`default/${service} `, "")) &&
        fix.test(found.fix[0]?.text ?? "")
      )
    }

    const listProblems = async () =>
      new Set(
        (await listLabFindings(lab)).flatMap(({ kind, services = [""] }) => services.map((key) => `${kind} ${key}`)),
      )
    const before = foundByTraffic.has(cause) ? undefined : await listProblems()

    await inject()
    await pollUntil(`waiting for ${fault}`, 15_000, isNamed).catch(() =>
      wrong.push(`${fault}: ${found?.cause}, ${found?.line}`),
    )
    // The other host resets the probes that it gets, and the node is not to blame for that.
    if (cause === "address-used-by-another-host") t.notRegex(JSON.stringify(found), /is rejected on/)

    // The diagnosis may have resolved the address before the fault took effect.
    await lab.network.client.forgetMac(web)
    wrong.push(...(await findContradiction(lab, found)))
    if (before !== undefined)
      await pollUntil(fault, 15_000, async () => !(await listProblems()).isSubsetOf(before)).catch(() =>
        wrong.push(`${fault}: the views that send no traffic show nothing`),
      )

    await repair?.()
    const isQuiet = async () => {
      await lab.network.client.forgetMac(web)
      found = (await diagnoseLab(lab, service, from))[0]
      return found?.state === "works"
    }
    if (repair !== undefined)
      await pollUntil(`waiting for ${fault}`, 70_000, isQuiet).catch(() =>
        wrong.push(`after ${fault}: ${found?.cause}, ${found?.line}`),
      )
    wrong.push(...(await findContradiction(lab, found)))
    t.log(`${fault}: ${Math.round(performance.now() - began)} ms`, ...wrong.slice(known))
  }
  t.deepEqual(wrong, [])
}
