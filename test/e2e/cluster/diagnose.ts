import type { ExecutionContext } from "ava"
import { selectCluster } from "../../../command/admin/connect/cluster.ts"
import { getImageName } from "../../../deploy/image/image.ts"
import { succeeds } from "../../dev-cluster/administrator.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { waitForAllBackends } from "../../dev-cluster/demo.ts"
import { listDenied } from "../../dev-cluster/firewall.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { watchCluster } from "../../../command/ui/model/cluster.ts"
import * as actions from "../../../lab/actions.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { service } from "../diagnose/broken-services.ts"

/** Runs a `troupe` command once, as an administrator, and asserts its exit code. Returns its output. */
export async function assertExitCode(
  t: ExecutionContext,
  cluster: DevCluster,
  expected: number,
  ...args: readonly string[]
): Promise<string> {
  const { code, out, error } = await runProgram(
    process.execPath,
    [troupeMain, ...args, "--kubeconfig", cluster.kubeconfig],
    {
      timeoutMs: 120_000,
    },
  )
  t.log(out + error)
  t.is(code, expected, args.join(" "))
  return out
}

/** Like a DNS server, it ignores an empty datagram. */
const echoUdp =
  'const s = dgram.createSocket("udp4", (query, from) => query.length && s.send(query, from.port, from.address)).bind(5353)'

const dnsPod = {
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name: "dns", namespace: "default", labels: { app: "dns", test: "diagnose" } },
  spec: {
    terminationGracePeriodSeconds: 0,
    containers: [
      {
        name: "dns",
        image: getImageName(),
        command: ["/bin/node", "--eval", `${echoUdp}; net.createServer().listen(5353)`],
        resources: { requests: { cpu: "100m" } },
        readinessProbe: { tcpSocket: { port: 5353 }, periodSeconds: 1 },
      },
    ],
  },
}

/** Diagnoses UDP, source ranges, a shared address and the policy Local behind a real kube-proxy, at rest and during a roll-out. */
export async function diagnoseHealthyServices(t: ExecutionContext, cluster: DevCluster): Promise<void> {
  const labels = { test: "diagnose" }
  const annotations = { "allow-shared-ip": "dns", loadBalancerIPs: "192.0.2.219" }
  const dns = (name: string, protocol: string, port: number, targetPort: number) =>
    service(name, { labels, annotations, spec: { selector: { app: "dns" }, ports: [{ protocol, port, targetPort }] } })
  await cluster.apply([
    dnsPod,
    dns("dns-udp", "UDP", 53, 5353),
    dns("dns-tcp", "TCP", 53, 5353),
    dns("closed", "UDP", 54, 5354),
    service("guarded", { labels, spec: { loadBalancerSourceRanges: [`${cluster.layout.client.address}/32`] } }),
    service("local", { labels, spec: { externalTrafficPolicy: "Local" } }),
  ])

  await cluster.kubectl(["wait", "pod/dns", "--for=condition=Ready", "--timeout=60s"], { timeoutMs: 70_000 })
  await assertExitCode(t, cluster, 0, "status", "--wait", "--timeout=30s")
  // `status` does not wait until kube-proxy knows the new Pod.
  await assertExitCode(t, cluster, 0, "diagnose", "dns-tcp", "--wait", "--timeout=60s")

  t.regex(
    await assertExitCode(t, cluster, 2, "diagnose"),
    /^default\/closed [^]*UDP\sport\s54\sis\sclosed\n[^]*\d+ work, 1 broken\./,
  )

  await cluster.kubectl(["delete", "service", "closed"])
  const denied = await listDenied(cluster.layout)
  await assertExitCode(t, cluster, 0, "diagnose")
  t.deepEqual(await listDenied(cluster.layout), denied, "the probes pass the nodes' firewalls")

  await cluster.kubectl(["delete", "service", "guarded"])
  await cluster.kubectl(["rollout", "restart", "deployment/hello"])
  await assertExitCode(t, cluster, 0, "diagnose")
  await cluster.kubectl(["rollout", "status", "deployment/hello", "--timeout=60s"], { timeoutMs: 70_000 })
  await cluster.kubectl(["delete", "services,pods", "--selector=test=diagnose"])
}

/** Turns forwarding off on the node that announces the Service `web` at `address`. */
export async function checkForwardingOff(t: ExecutionContext, cluster: DevCluster, address: string): Promise<void> {
  const leader = await actions.waitForArpReply(cluster, address)
  const setForwarding = (value: number) => cluster.inNode(leader, "sysctl", ["-qw", `net.ipv4.ip_forward=${value}`])
  const finding = new RegExp(`${leader}: IPv4 forwarding is off on eth0`)
  const client = await loadApiClient({ kubeconfig: cluster.kubeconfig })
  if (!client.ok) throw new Error(client.error)
  const place = await selectCluster({ kubeconfig: cluster.kubeconfig })
  // Until the views are checked, the address has nowhere to go.
  const select = (nodeSelectors: object | null) =>
    cluster.kubectl([
      "--namespace",
      systemNamespace,
      "patch",
      "l2advertisement",
      "segment",
      "--type=merge",
      `--patch=${JSON.stringify({ spec: { nodeSelectors } })}`,
    ])
  await cluster.kubectl(["label", "node", leader, "admitted=yes"])
  await select([{ matchLabels: { admitted: "yes" } }])
  await setForwarding(0)
  t.teardown(() => setForwarding(1))
  const screens = watchCluster(client.value, { place, scope: {}, installNamespace: systemNamespace }, () => undefined)
  t.teardown(() => screens.stop())
  const [status, diagnosis] = await Promise.all([
    assertExitCode(t, cluster, 2, "status"),
    assertExitCode(t, cluster, 2, "diagnose", "web"),
    pollUntil("waiting for top and the page", 60_000, async () =>
      screens.model().health.problems.some(({ text }) => finding.test(text)),
    ),
  ])
  t.regex(status, finding)
  t.regex(
    diagnosis,
    new RegExp(`^default/web works over IPv6, but not over IPv4 [^]*\\soff\\son\\s${leader}\\n\\nFix:`),
  )

  await cluster.kubectl(["label", "nodes", "--all", "--overwrite", "admitted=yes"])
  const successor = await actions.waitForArpReply(cluster, address, { not: leader, limitMs: 90_000 })

  await cluster.inNode(leader, "sh", ["-ec", /sysctl -w .*/.exec(diagnosis)?.[0] ?? "false"])
  t.is(await actions.waitForArpReply(cluster, address, { not: successor, limitMs: 90_000 }), leader)
  await waitForAllBackends(cluster, address)
  await assertExitCode(t, cluster, 0, "status", "--wait", "--timeout=60s")
  await select(null)
  await cluster.kubectl(["label", "nodes", "--all", "admitted-"])
}

/** Lets an admission policy refuse the status of one Service. */
export async function checkRefusedWrite(t: ExecutionContext, cluster: DevCluster): Promise<void> {
  const common = {
    apiVersion: "admissionregistration.k8s.io/v1",
    metadata: { name: "owner", labels: { test: "refused" } },
  }
  const resourceRules = [
    { apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["services/status"] },
  ]
  const validations = [{ expression: "object.metadata.name != 'refused'", message: "an owner label is required" }]
  const create = (spec: object) => cluster.apply([service("refused", { labels: common.metadata.labels, spec })])
  t.teardown(() =>
    cluster.kubectl([
      "delete",
      "services,validatingadmissionpolicies,validatingadmissionpolicybindings",
      "--selector=test=refused",
    ]),
  )

  await cluster.apply([
    { ...common, kind: "ValidatingAdmissionPolicy", spec: { matchConstraints: { resourceRules }, validations } },
    { ...common, kind: "ValidatingAdmissionPolicyBinding", spec: { policyName: "owner", validationActions: ["Deny"] } },
  ])
  await create({ type: "ClusterIP" })
  const patch = ["patch", "service/refused", "--subresource=status", "--dry-run=server", '--patch={"status":{}}']
  await pollUntil("waiting for the policy", 30_000, async () => !(await succeeds(cluster.kubectl(patch))))

  await create({})
  const events = ["get", "events", "--field-selector=involvedObject.name=refused,type=Warning"]
  await pollUntil("waiting for the Event", 30_000, async () => /owner label/.test(await cluster.kubectl(events)))
  const words =
    /^default\/refused has no address: an Event says "the API server refuses\s[^]*\san\sowner\slabel\sis\srequired"\n/
  t.regex(await assertExitCode(t, cluster, 2, "diagnose", "refused"), words)
  t.regex(await assertExitCode(t, cluster, 2, "explain", "service", "refused"), words)

  // The viewer of `checkUserRoles` may not read this Event.
  const viewer = { ...cluster, kubeconfig: `${cluster.kubeconfig}.viewer` }
  t.regex(await assertExitCode(t, viewer, 2, "status"), /Not checked with your permissions:[^]*list\s+events/)
}
