import { execFile } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import path from "node:path"
import ava from "ava"
import { parse } from "yaml"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { withCluster } from "../../../../command/admin/connect/cluster.ts"
import { watchCluster } from "../../../../command/ui/model/cluster.ts"
import { listCompletions } from "../../../../command/cli/complete.ts"
import { createTroupeProgram } from "../../../../command/cli/program.ts"
import { convertersByCrdName } from "../../../../kubernetes/resources/convert.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { productionObjects } from "../../../support/dashboard/production.ts"
import { kubeconfig, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"
import { until } from "../../../support/until.ts"

const test = ava.serial
const server = await startEmbeddedApi({
  listen: [{}],
  definitions: crds,
  conversions: convertersByCrdName,
  // Pods that were only just created would look like a restart of the speakers.
  nowMs: () => Date.now() - 3_600_000,
})
for (const object of productionObjects()) server.objects.put(object)
ava.after.always(() => server.close())

function kubeconfigFor(url: string): string {
  const file = path.join(temporaryDirectory(), "config")
  fs.writeFileSync(file, kubeconfig(url))
  return file
}
process.env["KUBECONFIG"] = kubeconfigFor(server.url)

/** Runs the command. Table cells in `out` are separated by one space. */
const troupe = (line: string) =>
  new Promise<{ code: number; out: string; err: string }>((resolve) => {
    execFile(process.execPath, ["command/cli/main.ts", ...line.split(" ")], (error, out, err) =>
      resolve({ code: Number(error?.code ?? 0), out: out.replaceAll(/(?<=\S) +/g, " "), err }),
    )
  })

const kafka = "kafka-broker-external-0"

test("every way to name a Service works, and Troupe's namespace is found", async (t) => {
  for (const line of [
    `explain ${kafka} -n payments`,
    `-n payments explain svc/${kafka}`,
    `explain service payments/${kafka}`,
    "explain 192.0.2.100",
  ])
    t.regex(
      (await troupe(line)).out,
      /Service payments\/kafka-broker-external-0 has 192\.0\.2\.100 from pool office/,
      line,
    )
  t.like(parse((await troupe("diagnose 192.0.2.150 -o=yaml")).out), {
    service: "payments/kafka-broker-external-2",
    state: "broken",
  })
  t.is(JSON.parse((await troupe("diagnose -n search -l app=coredns-external -o json")).out).length, 6)
})

test("get prints tables", async (t) => {
  const { out } = await troupe("get svc -A -l app=kafka-broker-external")
  t.is(out.trim().split("\n").length, 31)
  t.regex(out, /^NAMESPACE NAME STATUS ADDRESS VIA PORTS AGE\n/)
  t.regex(out, /\npayments kafka-broker-external-2 Unannounced 192\.0\.2\.150 <none> 9094\/TCP /)
  t.like(await troupe("get pool office --no-headers"), { code: 0, out: "office IPv4 90 13 true 0 0 0\n", err: "" })
  t.regex(
    (await troupe("get peers -o wide")).out,
    /\ntor-b 192\.0\.2\.2 64513 8\/12 worker-07,worker-10,\S+ connection refused\n/,
  )
  t.regex((await troupe("get nodes")).out, /\nworker-07 NotReady 0 0 0\/2\n/)
})

test("without the CRD of BGPSessionState, get says that it does not know the sessions", async (t) => {
  const definitions = crds.filter(({ spec }) => spec.names.kind !== "BGPSessionState")
  const other = await startEmbeddedApi({ listen: [{}], definitions, conversions: convertersByCrdName })
  t.teardown(() => other.close())
  for (const object of productionObjects()) if (object["kind"] !== "BGPSessionState") other.objects.put(object)

  const { out, err } = await troupe(`get peers --kubeconfig=${kubeconfigFor(other.url)}`)
  t.regex(out, /\ntor-b 192\.0\.2\.2 64513 <unknown>\n/)
  t.regex(err, /the CRD of BGPSessionState is not installed/)
})

test("without the CRDs of the status objects, get and the dashboard call no Service unannounced", async (t) => {
  const isKept = (kind: unknown) => kind !== "BGPSessionState" && kind !== "ServiceBGPStatus"
  const definitions = crds.filter(({ spec }) => isKept(spec.names.kind))
  const other = await startEmbeddedApi({ listen: [{}], definitions, conversions: convertersByCrdName })
  t.teardown(() => other.close())
  for (const object of productionObjects()) if (isKept(object["kind"])) other.objects.put(object)
  const kubeconfig = kubeconfigFor(other.url)

  const { out } = await troupe(`get services --all-namespaces --output=wide --kubeconfig=${kubeconfig}`)
  t.regex(out, / Unknown /)
  t.notRegex(out, /not announced by any node/)

  const { sessionsUnknown, services, health } = await withCluster({ kubeconfig }, async (cluster) => {
    const watched = watchCluster(cluster, { place: {}, scope: {}, installNamespace: "metallb-system" }, () => {})
    await until(watched.isComplete, "the first lists")
    const model = watched.model()
    await watched.stop()
    return model
  })
  t.true(sessionsUnknown)
  t.notRegex(JSON.stringify([services, health]), /not announced by any node|BGP sessions up/)
})

test("a tenant gets the Services of its own namespace, and the missing permissions", async (t) => {
  const gateway = http.createServer(({ url = "" }, response) => {
    if (url.startsWith("/api/v1/namespaces/payments/")) http.get(server.url + url, (answer) => answer.pipe(response))
    else response.writeHead(403).end()
  })
  await once(gateway.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void gateway.close())
  const file = kubeconfigFor(`http://127.0.0.1:${(gateway.address() as AddressInfo).port}`)
  const { code, out, err } = await troupe(`get services -n payments --kubeconfig ${file}`)
  t.is(code, 0)
  t.regex(out, /\nkafka-broker-external-0 Unknown 192\.0\.2\.100 <unknown> /)
  t.regex(err, /missing permission: list servicel2statuses\.metallb\.io in namespace/)
})

test("under MetalLB, status names a missing permission, and does not ask for Troupe", async (t) => {
  const spec = { containers: [{ name: "speaker", image: "registry.example/metallb/speaker:v0.16.1" }] }
  const pods = { metadata: {}, items: [{ metadata: { name: "speaker-a", namespace: "metallb-system" }, spec }] }
  const gateway = http.createServer(({ url = "" }, response) => {
    if (url.includes("/pods")) response.end(JSON.stringify(pods))
    else response.writeHead(403).end()
  })
  await once(gateway.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void gateway.close())
  const file = kubeconfigFor(`http://127.0.0.1:${(gateway.address() as AddressInfo).port}`)
  const { code, err } = await troupe(`status --kubeconfig ${file}`)
  t.is(code, 1)
  t.regex(err, /missing permission: list nodes/)
})

test("a usage error points to the help of its command, and two targets are rejected", async (t) => {
  for (const [line, message] of [
    ["status bgp --nope", /unknown option.*See 'troupe status bgp --help'/s],
    ["get pods", /Unknown resource type "pods".*See 'troupe get --help'/s],
    ["drain --context production --socket /x", /cannot be used with/],
    ["cleanup -n other --yes", /-n does not apply/],
  ] as const) {
    const { code, err } = await troupe(line)
    t.is(code, 1)
    t.regex(err, message)
  }
})

test("completion offers the names in the cluster", async (t) => {
  const program = createTroupeProgram(() => undefined)
  for (const [line, expected] of [
    [`diagnose -n payments svc/${kafka}`, [`svc/${kafka}`]],
    [`explain service search/${kafka}`, [`search/${kafka}`]],
    ["top -n pa", ["payments"]],
    ["drain worker-1", ["worker-10", "worker-11", "worker-12"]],
    ["status bgp ", ["tor-a", "tor-b"]],
    ["get pools o", ["office"]],
    ["status --context ", ["here"]],
  ] as const)
    t.deepEqual(await listCompletions(program, line.split(" ")), expected, line)
})
