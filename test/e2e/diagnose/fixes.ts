// Faults whose fix is a complete command. The test runs the command as `troupe diagnose` prints it.
import type { ExecutionContext } from "ava"
import { scopeCommand } from "../../../command/admin/connect/scope.ts"
import type { DiagnosisCause } from "../../../diagnosis/diagnosis.ts"
import { waitForHttpResponse } from "../../../command/lab/actions.ts"
import type { TestLab } from "../../../command/lab/lab.ts"
import { troupeMain } from "../../../command/lab/processes.ts"
import { runProgram } from "../../../command/lab/run.ts"
import { pollUntil } from "../../../command/lab/wait.ts"
import { layer2, pool, service, slice } from "./broken-services.ts"
import { diagnoseLab } from "./diagnose-lab.ts"
import { sh } from "./injected-faults.ts"

const address = "192.0.2.200"

/** Breaks one Service again and again. `lab` has three nodes and no configuration. */
export async function checkFixes(t: ExecutionContext, lab: TestLab): Promise<void> {
  const { name, nodes, subnets } = lab.layout
  const [leader, other] = nodes
  if (leader === undefined || other === undefined) throw new Error("the lab needs three nodes")
  async function run(command: string): Promise<void> {
    const prelude = `export KUBECONFIG=/nowhere; troupe() { '${process.execPath}' '${troupeMain}' "$@"; }`
    const { code, error } = await runProgram("sh", ["-c", `${prelude}; ${command}`], { timeoutMs: 60_000 })
    t.is(code, 0, `${command}: ${error}`)
  }
  async function repair(cause: DiagnosisCause, execute = run, from?: string): Promise<void> {
    const diagnose = async () => (await diagnoseLab(lab, "web", from))[0]
    const command = await pollUntil(`waiting for ${cause}`, 30_000, async () => {
      const found = await diagnose()
      return found?.cause === cause ? found.fix.findLast((advice) => advice.run)?.run : undefined
    })
    t.log(command)
    await execute(command)
    await sh(lab.layout.client, "ip neigh flush all")
    await waitForHttpResponse(lab, address)
    await pollUntil(`waiting for the end of ${cause}`, 30_000, async () => (await diagnose())?.cause !== cause)
  }

  await lab.kube.apply(pool("web", `${address}/32`))
  await lab.kube.apply(layer2("web", { nodeSelectors: [{ matchLabels: { "kubernetes.io/hostname": leader.name } }] }))
  await lab.kube.apply(service("web", { spec: { selector: null } }))
  await lab.kube.apply(slice("web", [{ address: other.address, node: other.name }]))
  await repair("pool-not-automatic")

  const addLink = "ip link add aside up type veth peer name away; ip link set away up"
  await sh(
    other,
    `${addLink}; ip route add table local ${address}/32 dev aside; sysctl -qw net.ipv4.ip_forward=1 net.ipv4.conf.all.proxy_arp=1`,
  )
  await repair("node-proxies-arp", (command) => sh(other, command))
  await sh(other, "ip link del aside")

  await sh(
    leader,
    `${addLink}; ip address add 10.99.0.1/24 dev aside; ip route replace ${subnets.wan.cidr} via 10.99.0.2; sysctl -qw net.ipv4.conf.all.rp_filter=1`,
  )
  await repair("reverse-path-filter", (command) => sh(leader, command), subnets.wan.client)
  await sh(leader, "ip link del aside")

  for (const [cause, fault] of [
    ["no-local-endpoint", `kubectl patch service web -p '{"spec":{"externalTrafficPolicy":"Local"}}'`],
    ["node-excluded", `kubectl label node ${leader.name} node.kubernetes.io/exclude-from-external-load-balancers=`],
    ["node-out-of-service", `kubectl taint node ${leader.name} node.kubernetes.io/out-of-service:NoExecute`],
    ["node-drained", `troupe drain ${leader.name} --force`],
  ] as const) {
    await run(scopeCommand(fault, { lab: name }))
    await repair(cause)
  }
}
