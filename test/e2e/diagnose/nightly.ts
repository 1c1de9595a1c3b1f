// Checks that `status`, `diagnose`, the screens and the alerts raise no alarm for healthy set-ups, and that they notice faults of
// Troupe itself from users' bug reports: `node test/e2e/diagnose/nightly.ts [PATTERN]`. Needs root.
import fs from "node:fs"
import { setTimeout as sleep } from "node:timers/promises"
import * as actions from "../../../lab/actions.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout, gossipPort, nodeApiPort } from "../../../lab/layout.ts"
import { buildService } from "../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { bgp, layer2, pool, service, slice } from "./broken-services.ts"
import { listen, startDnsmasq } from "./fixture.ts"
import { rule, sh } from "./injected-faults.ts"
import { type Account, startObservers } from "./observers.ts"

const only = new RegExp(process.argv[2] ?? "")
const lab = await startTestLab(createLabLayout(`health${process.pid}`, 3), { report: () => undefined })
const { nodes, router, directory } = lab.layout
const victim = nodes[2] ?? router

type Undo = () => Promise<unknown>

/** Applies objects, and returns the function that deletes them. */
async function apply(...objects: readonly LabObject[]): Promise<Undo> {
  for (const object of objects) await lab.kube.apply(object)
  return () => Promise.all(objects.map((object) => lab.kube.remove(object)))
}

/** Restarts the victim's speaker with another command line. `meanwhile` runs while it is down. */
async function respawn(change: (words: readonly string[]) => readonly string[], meanwhile?: Undo): Promise<Undo> {
  const { name, namespace } = victim
  const words = fs.readFileSync(`/proc/${lab.processes.pid(name)}/cmdline`, "utf8").split("\0")
  const [command = "", ...args] = change(words.slice(0, -1))
  await lab.processes.kill(name)
  await meanwhile?.()
  lab.processes.start({ name, namespace, command, args })
  return async () => {
    await pollUntil("waiting for a process to kill", 60_000, () => lab.processes.kill(name))
    lab.startSpeaker(name)
  }
}

const withFlag = (flag: string) => respawn((words) => [...words, flag])

async function filter(text: string): Promise<Undo> {
  const { inject, repair } = rule(victim, "inet", "input", text)
  await inject()
  return repair
}

const on = (node: string) => ({ nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": node } }] })

/** Returns a Service with its own pool, which only `node` may announce. */
const pinned = (name: string, address: string, node: string): readonly LabObject[] => [
  pool(name, `${address}/32`),
  layer2(name, on(node)),
  service(name, { annotations: { "address-pool": name } }),
]

const routed = { "address-pool": "routed" }

/** Applies a Service and its pool `both`, and waits until Prometheus has seen the announcements. */
async function applyBoth(spec: object, ...objects: readonly LabObject[]): Promise<Undo> {
  const addresses = ["192.0.2.140-192.0.2.149", "2001:db8:1::240-2001:db8:1::249"]
  const remove = await apply(
    pool("both", "", { addresses }),
    ...objects,
    service("both", { annotations: { "address-pool": "both" }, spec }),
  )
  await actions.waitForArpReply(lab, "192.0.2.140")
  await sleep(7_000)
  return remove
}

const healthy: Readonly<Record<string, () => Promise<Undo>>> = {
  "no Services": () => apply(),
  "BGP only": () => apply(buildService("shop", "routed", true)),
  "IPv6 only": () =>
    apply(
      service("six", { spec: { ipFamilies: ["IPv6"] } }),
      service("routed-six", { annotations: routed, spec: { ipFamilies: ["IPv6"] } }),
    ),
  "the policy Local with one Pod": () =>
    apply(
      ...[{}, routed].flatMap((annotations, i) => [
        service(`local-${i}`, { annotations, spec: { selector: null, externalTrafficPolicy: "Local" } }),
        slice(`local-${i}`, [{ address: victim.address, node: victim.name }]),
      ]),
    ),
  "layer 2 and BGP on different nodes": () =>
    applyBoth({ ipFamilyPolicy: "RequireDualStack" }, layer2("both", on("node-1")), bgp("both", on("node-2"))),
  "layer 2 and BGP with the policy Local": () =>
    applyBoth(
      { selector: null, externalTrafficPolicy: "Local" },
      layer2("both"),
      bgp("both"),
      slice("both", [{ address: victim.address, node: victim.name }]),
    ),
  async "layer 2 and BGP with a drained node"() {
    const troupe = (verb: string) => {
      const { command, args } = buildTroupeCommand(verb, victim.name, "--lab", lab.layout.name)
      return runProgram(command, args, { timeoutMs: 60_000 })
    }
    const { code, error } = await troupe("drain")
    if (code !== 0) throw new Error(error)
    const remove = await applyBoth({}, layer2("both"), bgp("both"))
    return () => remove().then(() => troupe("undrain"))
  },
  async "UDP only"() {
    const servers = await Promise.all(nodes.map((node) => startDnsmasq(node)))
    const ports = [{ name: "dns", port: 53, protocol: "UDP" }]
    const endpoints = nodes.map(({ name, address }) => ({ address, node: name }))
    const remove = await apply(
      ...[{}, routed].flatMap((annotations, i) => [
        service(`dns-${i}`, { annotations, spec: { selector: null, ports } }),
        { ...slice(`dns-${i}`, endpoints), ports },
      ]),
    )
    return () => remove().then(() => servers.map((server) => server.kill()))
  },
  async "a rolling restart"() {
    const remove = await apply(buildService("web"), buildService("shop", "routed"))
    await actions.waitForArpReply(lab, await actions.addService(lab, "web"))
    for (const { name } of nodes) {
      const restarts = lab.processes.restarts(name)
      process.kill(lab.processes.pid(name) ?? Number.NaN, "SIGTERM")
      await pollUntil("waiting for a new speaker", 60_000, async () => lab.processes.restarts(name) > restarts)
      await pollUntil("waiting for gossip", 120_000, () => actions.waitForConvergence(lab).catch(() => undefined))
    }
    return remove
  },
}

const nowhere = { nodeSelectors: [{ matchLabels: { rack: "none" } }] }

/** Applies a Service with a pool of its own. */
const applyOwn = (name: string, address: string, ...advertisements: readonly LabObject[]) =>
  apply(pool(name, `${address}/32`), ...advertisements, service(name, { annotations: { "address-pool": name } }))

async function withoutNetRaw(): Promise<Undo> {
  const remove = await apply(...pinned("pinned", "192.0.2.130", victim.name))
  const undo = await respawn((words) => ["setpriv", "--bounding-set=-net_raw", "--inh-caps=-net_raw", ...words])
  return () => remove().then(undo)
}

const withEndpoints = (name: string, endpoints: readonly object[]) =>
  apply(service(name, { spec: { selector: null } }), { ...slice(name, []), endpoints })

type ExitCodes = readonly [status: number, diagnose: number]
const down: ExitCodes = [2, 2]
/** An advertisement has no effect, but the client does not need it. */
const leftover: ExitCodes = [1, 0]

/** Each of these gives these exit codes, and one alert besides those of a full pool. */
const alerting: Readonly<Record<string, readonly [alert: string, codes: ExitCodes, inject: () => Promise<Undo>]>> = {
  "no BGPPeer carries the route": [
    "TroupeAddressNotAnnounced",
    down,
    () => applyOwn("unpeered", "198.51.100.131", bgp("unpeered", { peers: ["missing"] })),
  ],
  "no node has the interface": [
    "TroupeAddressNotAnnounced",
    down,
    () => applyOwn("unplugged", "192.0.2.131", layer2("unplugged", { interfaces: ["eth9"] })),
  ],
  "the leader lacks NET_RAW": ["TroupeAddressNotAnnounced", down, withoutNetRaw],
  "no Pod is ready": [
    "TroupeAddressNotAnnounced",
    down,
    () => withEndpoints("unready", [{ addresses: [victim.address], conditions: { ready: false } }]),
  ],
  "the workload is scaled to zero": ["TroupeServiceWithoutEndpoints", [1, 2], () => withEndpoints("idle", [])],
  "only layer 2 of both protocols works": [
    "TroupeAddressPartlyAnnounced",
    leftover,
    () => applyOwn("half", "192.0.2.132", layer2("half", {}), bgp("half", { peers: ["missing"] })),
  ],
  "only BGP of both protocols works": [
    "TroupeAddressPartlyAnnounced",
    leftover,
    () => applyOwn("other", "198.51.100.132", layer2("other", nowhere), bgp("other", {})),
  ],
  "only layer 2 works, and the client needs BGP": [
    "TroupeAddressPartlyAnnounced",
    // `status` tests no client, so it only warns.
    [1, 2],
    () => applyOwn("far", "198.51.100.133", layer2("far", {}), bgp("far", { peers: ["missing"] })),
  ],
}

/** Each fault has its public report, and a text that `status` or `diagnose` must print. */
const faults: Readonly<Record<string, readonly [report: string, says: RegExp, inject: () => Promise<Undo>]>> = {
  "a speaker without NET_RAW": ["metallb/metallb#1151", /node-3: .*NET_RAW/, withoutNetRaw],
  "another gossip key": [
    "metallb/metallb#1768",
    /gossip key/,
    () => {
      fs.writeFileSync(`${directory}/secretkey`, "0123456789abcdef")
      return withFlag(`--ml-secret-key-path=${directory}`)
    },
  ],
  "a missing gossip Secret": [
    "metallb/metallb#1544",
    /node-3.*gossip key/,
    () => withFlag(`--ml-secret-key-path=${directory}/missing`),
  ],
  "the gossip port in use": [
    "metallb/metallb#581",
    /node-3/,
    async () => {
      let swarm: Awaited<ReturnType<typeof listen>> | undefined
      const undo = await respawn(
        (words) => words,
        async () => (swarm = await listen(victim, gossipPort)),
      )
      return () => Promise.resolve(swarm?.kill()).then(undo)
    },
  ],
  "a firewall before the gossip port": [
    "metallb/metallb#1539",
    /port 7946/,
    async () => {
      await lab.network.cutGossip(victim, true)
      return () => lab.network.cutGossip(victim, false)
    },
  ],
  "a speaker that cannot reach the API server": [
    "metallb/metallb#888",
    /node-3.*API server/,
    async () => {
      const repair = await filter(`tcp dport ${nodeApiPort} reject`)
      const undo = await respawn((words) => words)
      return () => repair().then(undo)
    },
  ],
  "a pool with a node's address": [
    "metallb/metallb#2700",
    /also the address of node node-3|contains the address/,
    () => apply(...pinned("own", victim.address, "node-1")),
  ],
  "a router that cannot resolve the next hop": [
    "projectcalico/calico#11607",
    /router probably has no working route/,
    async () => {
      const route = `unreachable ${await actions.addService(lab, "lost", "routed")} metric 1`
      await sh(router, `ip route add ${route}`)
      return () => sh(router, `ip route del ${route}`).then(() => lab.kube.remove(buildService("lost")))
    },
  ],
}

/** With no Service to test, `diagnose` has the exit code 1. */
const isQuiet = ({ status, diagnose, problems, alerts, output }: Account): boolean =>
  status === 0 && (diagnose === 0 || /Nothing was tested/.test(output)) && problems.length + alerts.length === 0

try {
  await actions.applyConfiguration(lab)
  const observers = await startObservers(lab)
  const expect = async (name: string, holds: (account: Account) => boolean) => {
    let last: Account | undefined
    const check = async () => holds((last = await observers.read()))
    const isRight = await pollUntil(name, 90_000, check, 4_000).catch(() => false)
    console.log(`${isRight ? "ok  " : "FAIL"}  ${name}`, { ...last, output: undefined }, `\n${last?.output}`)
    if (!isRight) process.exitCode = 1
  }
  for (const [name, build] of Object.entries(healthy).filter(([name]) => only.test(name))) {
    const undo = await build()
    await expect(name, (account) => isQuiet(account) && (name === "no Services" || account.diagnose === 0))
    await undo()
  }
  const fired = await observers.listFired()
  if (fired.length > 0) throw new Error(`healthy set-ups raised ${fired.join(", ")}`)

  for (const object of [buildService("web"), buildService("shop", "routed")]) await lab.kube.apply(object)
  for (const [name, [alert, codes, inject]] of Object.entries(alerting).filter(([name]) => only.test(name))) {
    await expect(`before ${name}`, isQuiet)
    const undo = await inject()
    await expect(
      name,
      ({ status, diagnose, problems, alerts }) =>
        status === codes[0] &&
        diagnose === codes[1] &&
        problems.length > 0 &&
        alerts.filter((one) => !one.startsWith("MetalLBAddressPool")).join() === alert,
    )
    await undo()
  }
  for (const [name, [report, says, inject]] of Object.entries(faults).filter(([name]) => only.test(name))) {
    await expect(`before ${name}`, (account) => isQuiet({ ...account, alerts: [] }))
    const undo = await inject()
    // `status` and the screens must agree. They send no packets, so they may miss what `diagnose` finds.
    await expect(
      `${name} (${report})`,
      ({ status, diagnose, problems, output }) =>
        diagnose !== 0 && says.test(output) && (status === 0) === (problems.length === 0),
    )
    await undo()
  }
  await observers.stop()
} finally {
  await lab.stop()
}
// The watches leave connections open.
process.exit()
