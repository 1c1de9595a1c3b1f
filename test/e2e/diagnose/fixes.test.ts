// Causes each fault whose fix is a complete command, and runs that command as `troupe diagnose` prints it.
import assert from "node:assert/strict"
import { requestDrain } from "../../../command/admin/connect/debug-client.ts"
import { getDebugSocketPath } from "../../../command/admin/connect/local-labs.ts"
import { scopeCommand } from "../../../command/admin/connect/scope.ts"
import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import * as actions from "../../../lab/actions.ts"
import { startTestLab } from "../../../lab/lab.ts"
import { createLabLayout, gossipPort, type Host } from "../../../lab/layout.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { isChanging, readChanging } from "../../support/changing-commands.ts"
import { labTest } from "../../support/lab/support.ts"
import { layer2, pool, service, slice } from "./broken-services.ts"
import { diagnoseLab } from "./diagnose-lab.ts"
import { sh } from "./injected-faults.ts"

const test = labTest("bird", "birdc", "kubectl")
const [address, bystander] = ["192.0.2.200", "192.0.2.201"]
const limitMs = 60_000

const selectNodes = (...hosts: readonly Host[]) => ({
  nodeSelectors: hosts.map(({ name }) => ({ matchLabels: { "kubernetes.io/hostname": name } })),
})

test("a fix that is a command repairs the Service, and breaks nothing else", async (t) => {
  t.timeout(600_000)
  const lab = await startTestLab(createLabLayout(`fixes${process.pid}`, 3), { report: () => undefined })
  t.teardown(() => lab.stop())
  const { name, nodes, subnets, client } = lab.layout
  const [leader, standby, other] = nodes
  assert.ok(leader && standby && other)

  async function run(command: string): Promise<void> {
    const prelude = `export KUBECONFIG=/nowhere; troupe() { '${process.execPath}' '${troupeMain}' "$@"; }`
    const { code, error } = await runProgram("sh", ["-ec", `${prelude}; ${command}`], { timeoutMs: limitMs })
    t.is(code, 0, `${command}: ${error}`)
  }
  async function repair(cause: DiagnosisCause, execute = run, from?: string): Promise<void> {
    const diagnose = async () => (await diagnoseLab(lab, "web", from))[0]
    const advice = await pollUntil(`waiting for ${cause}`, limitMs, async () => {
      const found = await diagnose()
      return found?.cause === cause && [...found.fix, ...found.candidates]
    })
    const [command = "false", ...alternatives] = advice.flatMap((one) => one.run ?? []).filter(isChanging)
    t.deepEqual(alternatives, [], "each alternative needs a run of its own")
    t.log(command)
    await execute(command)
    await sh(client, "ip neigh flush all")
    for (const ip of [address, bystander]) await actions.waitForHttpResponse(lab, ip)
    if (from !== undefined) await sh(client, `curl -sf --noproxy '*' -m 20 --interface ${from} ${address}`)
    const connect = nodes.map((to) => `timeout 20 bash -c ': </dev/tcp/${to.address}/${gossipPort}'`)
    for (const node of nodes) await sh(node, connect.join("\n"))
    await pollUntil(`waiting for the end of ${cause}`, limitMs, async () => (await diagnose())?.cause !== cause)
  }

  for (const object of [
    pool("web", `${address}/32`),
    layer2("web", selectNodes(leader)),
    service("web", { spec: { selector: null } }),
    slice("web", [{ address: other.address, node: other.name }]),
    pool("wiki", `${bystander}/32`),
    layer2("wiki", selectNodes(other)),
    service("wiki", { annotations: { "address-pool": "wiki" } }),
  ])
    await lab.kube.apply(object)
  await repair("pool-not-automatic")

  await sh(
    other,
    `ip link add aside up type veth peer name away; ip link set away up
    ip route add table local ${address}/32 dev aside; sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.proxy_arp=1`,
  )
  await repair("node-proxies-arp", (command) => sh(other, command))
  await sh(other, "ip link del aside")

  // The replies to the client's second address take a link of their own.
  await sh(
    leader,
    `ip link add aside up type veth peer name away netns ${client.namespace}; ip address add 10.99.0.1/24 dev aside
    ip route replace ${subnets.wan.cidr} via 10.99.0.2; sysctl -qw net.ipv4.conf.all.rp_filter=1`,
  )
  await sh(client, "ip link set away up; ip address add 10.99.0.2/24 dev away")
  const runOnAll = async (command: string) => void (await Promise.all(nodes.map((node) => sh(node, command))))
  await repair("reverse-path-filter", runOnAll, subnets.wan.client)
  await sh(leader, "ip link del aside")

  const both = `${leader.name} ${standby.name}`
  for (const [cause, fault] of [
    ["no-local-endpoint", `kubectl patch service web -p '{"spec":{"externalTrafficPolicy":"Local"}}'`],
    ["node-excluded", `kubectl label node ${both} node.kubernetes.io/exclude-from-external-load-balancers=`],
    ["node-out-of-service", `kubectl taint node ${both} node.kubernetes.io/out-of-service:NoExecute`],
    ["node-drained", `troupe drain ${leader.name} --force; troupe drain ${standby.name} --force`],
  ] as const) {
    await lab.kube.apply(layer2("web", selectNodes(leader, standby)))
    await run(scopeCommand(fault, { lab: name }))
    await repair(cause)
    // A fix that frees only one node leaves the address without a failover.
    for (const node of [leader, standby]) {
      await lab.kube.apply(layer2("web", selectNodes(node)))
      await actions.waitForNodeReply(lab, address, node.name)
    }
  }

  // The guide's drain for a node that has lost the API server.
  await lab.kube.apply(layer2("web", selectNodes(leader, standby)))
  const socket = getDebugSocketPath(lab.layout, standby.name)
  await pollUntil("waiting for a second candidate", limitMs, async () =>
    (await requestDrain(socket, "status", false)).services.every(({ isOnlyCandidate }) => !isOnlyCandidate),
  )
  const [drain, undrain] = readChanging("docs/guides/drain.md")
    .filter((command) => command.includes("--socket"))
    .map((command) => command.replace("PATH", socket))
  await run(drain ?? "false")
  await actions.waitForNodeReply(lab, address, leader.name)
  await run(undrain ?? "false")
  await lab.kube.apply(layer2("web", selectNodes(standby)))
  await actions.waitForNodeReply(lab, address, standby.name)
})
