import { fileURLToPath } from "node:url"
import type { ExecutionContext } from "ava"
import { getImageName } from "../../../deploy/image/image.ts"
import type { DevCluster } from "../../../dev-cluster/cluster.ts"
import { listDenied } from "../../../dev-cluster/firewall.ts"
import { runProgram } from "../../../lab/run.ts"
import { service } from "../diagnose/broken-services.ts"

const command = fileURLToPath(new URL("../../../cli/main.ts", import.meta.url))

/** Runs a `troupe` command once, as an administrator, and asserts its exit code. Returns its output. */
export async function assertExitCode(
  t: ExecutionContext,
  cluster: DevCluster,
  expected: number,
  ...args: readonly string[]
): Promise<string> {
  const { code, out, error } = await runProgram(
    process.execPath,
    [command, ...args, "--kubeconfig", cluster.kubeconfig],
    {
      timeoutMs: 120_000,
    },
  )
  t.log(out + error)
  t.is(code, expected, args.join(" "))
  return out
}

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
        command: ["/bin/node", "--eval", 'dgram.createSocket("udp4").bind(5353); net.createServer().listen(5353)'],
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
  t.regex(
    await assertExitCode(t, cluster, 2, "diagnose"),
    /^default\/closed .*UDP port 54 is closed\n[^]*\d+ work, 1 broken\./,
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
