import { execFile, type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import https from "node:https"
import { connect, createServer } from "node:net"
import os from "node:os"
import path from "node:path"
import { text } from "node:stream/consumers"
import { setTimeout } from "node:timers/promises"
import { promisify } from "node:util"
import ava, { type ExecutionContext } from "ava"
import { getObjectAt, asString } from "../../../common/json.ts"
import { startEmbeddedApi } from "../../../lab/api-server/index.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { webhookRules } from "../../../kubernetes/webhooks/rules.ts"
import { troupeMain } from "../../../lab/processes.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { peer } from "../../support/cli/small-cluster.ts"
import { kubeconfig } from "../../support/kubernetes/client/fake-api.ts"
import { buildPoolReview } from "../../support/kubernetes/hostile-reviews.ts"
import { requires } from "../../support/requires.ts"

const test = requires("curl", "openssl")

const run = promisify(execFile)
const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-webhooks-"))
const children = new Set<ChildProcess>()
ava.after.always(() => {
  for (const child of children) child.kill("SIGKILL")
  fs.rmSync(directory, { recursive: true })
})

const namespace = "metallb-system"
const dnsName = `metallb-webhook-service.${namespace}.svc`

/** Below the ephemeral port range, so that no other socket takes it. */
const metricsPort = 20_000 + (process.pid % 10_000)

/** The controller believes that it has this memory limit. The smallest advised one has the shortest queue to fill. */
let limitMib = 192

function controller(server: string, ...args: readonly string[]) {
  const limit = `--import=data:text/javascript,process.constrainedMemory=()=>${limitMib * 2 ** 20}`
  const config = path.join(directory, "kubeconfig")
  fs.writeFileSync(config, kubeconfig(server))
  const common = [`--kubeconfig=${config}`, `--namespace=${namespace}`, "--health-probe-port=0"]
  const child = spawn(process.execPath, [limit, troupeMain, "controller", ...common, ...args], {
    stdio: ["ignore", "pipe", "inherit"],
    env: { ...process.env, METALLB_BGP_TYPE: "frr", KUBERNETES_SERVICE_HOST: "127.0.0.1" },
  })
  children.add(child)
  let out = ""
  child.stdout.on("data", (data) => {
    out += String(data)
  })
  const ended = new Promise<number | null>((resolve) => child.on("close", resolve))
  const readPort = async () => /"port":(\d+)/.exec(/.*webhooks enabled.*/.exec(out)?.[0] ?? "")?.[1]
  const waitForPort = () => pollUntil("waiting for the webhook port", 45_000, readPort)
  return { child, ended, waitForPort, log: () => out }
}

/** Returns the port of a controller that only serves the webhooks. */
async function startWebhook(t: ExecutionContext): Promise<string> {
  const api = await startEmbeddedApi({ listen: [{}], definitions: crds })
  t.teardown(() => api.close())
  api.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
  const daemon = controller(api.url, "--webhook-mode=onlywebhook", "--webhook-port=0", "--port=0")
  t.teardown(() => void daemon.child.kill("SIGKILL"))
  return daemon.waitForPort()
}

/** Sends reviews of BGPPeers at once, each on a connection of its own. Returns how many are allowed. */
async function sendBurst(port: string, count: number): Promise<number | undefined> {
  const rule = webhookRules.find(({ kind }) => kind === "BGPPeer")
  const url = `https://127.0.0.1:${port}${rule?.path}?rack=[1-${count}]`
  const request = { uid: "u", operation: "CREATE", object: peer("rack") }
  const body = JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request })
  const atOnce = ["--parallel", "--parallel-immediate", "--parallel-max", `${count}`]
  const { stdout } = await run("curl", ["-sSk", ...atOnce, "-H", "content-type: application/json", "-d", body, url])
  return stdout.match(/"allowed":true/g)?.length
}

test.serial("160 reviews that one API server sends at once are all answered, as Helm 4 needs", async (t) => {
  t.is(await sendBurst(await startWebhook(t), 160), 160)
})

test.serial("without a memory limit, more than 160 are answered", async (t) => {
  limitMib = 0
  t.teardown(() => void (limitMib = 192))
  // curl opens no more connections at once.
  t.is(await sendBurst(await startWebhook(t), 300), 300)
})

// The flood and the burst share an address, so the queue ranks them by size alone. Between two addresses, the measured
// times of the first reviews would decide.
test.serial("while a Pod with two addresses floods it, the port has room for 25 smaller reviews at once", async (t) => {
  const [small, large] = [buildPoolReview(1), buildPoolReview(200)]
  const port = Number(await startWebhook(t))
  const url = `https://127.0.0.1:${port}${small.path}`
  const options = { method: "POST", headers: { "content-type": "application/json" }, rejectUnauthorized: false }
  const clients = 162
  const agent = new https.Agent({ keepAlive: true, maxSockets: clients })
  t.teardown(() => agent.destroy())

  // Each client repeats its review until it is refused. The queue holds one fewer than these.
  const full = Promise.withResolvers<void>()
  const flood = (): void => {
    const request = https.request(url, { ...options, agent }, (response) =>
      response.resume().on("end", response.statusCode === 503 ? full.resolve : flood),
    )
    request.on("error", full.reject).end(large.body)
  }
  for (let i = 0; i < clients; i++) flood()
  await full.promise

  // With more connections, the second address would be the busiest one, and lose them.
  const idle = Array.from({ length: 160 }, () => connect({ host: "127.0.0.1", port, localAddress: "127.0.0.9" }))
  for (const socket of idle) socket.on("error", () => undefined).unref()
  await Promise.all(idle.map((socket) => once(socket, "connect")))

  // All connect before any sends its review. Otherwise, one could use the room that another has left.
  const burst = Array.from({ length: 25 }, () => https.request(url, { ...options, agent: false }))
  const answers = burst.map((request) => once(request, "response").then(([response]) => text(response), String))
  await Promise.allSettled(burst.map(async (request) => once((await once(request, "socket"))[0], "secureConnect")))
  for (const request of burst) request.end(small.body)
  t.deepEqual(
    (await Promise.all(answers)).filter((answer) => !answer.includes('"allowed":true')),
    [],
  )
})

test.serial("curl and openssl verify a webhook-only controller with the CA in the Secret", async (t) => {
  const api = await startEmbeddedApi({ listen: [{}], definitions: crds })
  t.teardown(() => api.close())
  api.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
  const daemon = controller(
    api.url,
    "--webhook-mode=onlywebhook",
    "--webhook-port=0",
    `--port=${metricsPort}`,
    "--tls-curve-preferences=29",
    "--webhook-http2",
  )
  const port = await daemon.waitForPort()

  const state = () => api.objects.get("metallb.io/v1beta1", "ConfigurationState", "controller", namespace)
  await pollUntil(
    "waiting for its ConfigurationState",
    30_000,
    async () => getObjectAt(state(), "status")["result"] === "Unknown" || undefined,
  )

  const secret = api.objects.get("v1", "Secret", "metallb-webhook-cert", namespace)
  const ca = path.join(directory, "ca.crt")
  fs.writeFileSync(ca, Buffer.from(asString(getObjectAt(secret, "data")["ca.crt"]), "base64"))
  const { stdout: shown } = await run("sh", [
    "-c",
    `openssl s_client -connect 127.0.0.1:${port} -CAfile ${ca} -verify_return_error -verify_hostname ${dnsName} -servername ${dnsName} -alpn h2,http/1.1 </dev/null`,
  ])
  t.regex(shown, /Verify return code: 0 \(ok\)/)
  t.regex(shown, /TLSv1.3/)
  t.regex(shown, /X25519/)
  t.regex(shown, /ALPN protocol: http\/1.1/, "--webhook-http2 must have no effect")

  const trusting = ["-sS", "--max-time", "30", "--cacert", ca, "--resolve", `${dnsName}:${port}:127.0.0.1`]
  const review = async (kind: string, object: object) => {
    const rule = webhookRules.find((rule) => rule.kind === kind)
    const body = path.join(directory, "body.json")
    const request = { uid: "u", operation: "CREATE", object }
    fs.writeFileSync(body, JSON.stringify({ apiVersion: "admission.k8s.io/v1", kind: "AdmissionReview", request }))
    const json = ["-H", "content-type: application/json", "--data-binary", `@${body}`]
    const { stdout } = await run("curl", [...trusting, ...json, `https://${dnsName}:${port}${rule?.path}`])
    return (JSON.parse(stdout) as { response: { allowed: boolean; status: { message?: string } } }).response
  }
  const pool = (addresses: readonly string[]) => ({
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "p", namespace },
    spec: { addresses },
  })
  t.true((await review("IPAddressPool", pool(["192.0.2.0/24"]))).allowed)
  t.deepEqual(
    (await review("IPAddressPool", pool(["192.0.2.0/33"]))).status.message,
    `parsing address pool p: invalid CIDR "192.0.2.0/33" in pool "p": invalid CIDR "192.0.2.0/33"`,
  )

  api.objects.put(peer("first"))
  t.regex((await review("BGPPeer", peer("second"))).status.message ?? "", /FRR mode doesn't support duplicate BGPPeers/)

  const scrape = () =>
    run("curl", [
      ..."-sS -k --max-time 30 -H".split(" "),
      "Authorization: Bearer x",
      `https://127.0.0.1:${metricsPort}/metrics`,
    ])
  const { stdout: metrics } = await scrape()
  t.regex(
    metrics,
    /troupe_webhook_requests_total\{path="\/validate-metallb-io-v1beta1-ipaddresspool",outcome="denied"\} 1/,
  )
  const webhook = 'webhook="/validate-metallb-io-v1beta1-ipaddresspool"'
  for (const line of [
    `controller_runtime_webhook_requests_total{${webhook},code="200"} 2`,
    `controller_runtime_webhook_requests_in_flight{${webhook}} 0`,
    `controller_runtime_webhook_latency_seconds_count{${webhook}} 2`,
  ])
    t.true(metrics.includes(`${line}\n`), line)
  t.regex(metrics, /^controller_runtime_reconcile_total\{controller="cert-rotator",result="requeue_after"\} [1-9]/m)
  t.notRegex(metrics, /metallb_allocator|config_loaded/, "it assigns nothing, and loads no configuration")
  t.false(daemon.log().includes("PRIVATE"))

  // Each unfinished handshake holds memory, so the port keeps only 350. A review makes room for itself.
  const stalled = Array.from({ length: 400 }, (_, i) =>
    connect({ host: "127.0.0.1", port: Number(port), localAddress: `127.0.1.${1 + (i % 10)}` }),
  )
  await Promise.all(stalled.map((socket) => once(socket, "connect")))
  t.true((await review("IPAddressPool", pool(["192.0.2.0/24"]))).allowed)
  t.regex((await scrape()).stdout, /^troupe_port_refused_total\{port="webhook",reason="connections"\} 51$/m)
  for (const socket of stalled) socket.destroy()

  daemon.child.kill("SIGTERM")
  await setTimeout(500)
  t.true((await review("IPAddressPool", pool(["192.0.2.0/24"]))).allowed, "a Pod still serves webhooks after SIGTERM")
  t.is(await daemon.ended, 0)
})

test.serial(
  "without rotation the files are served once they exist, and the controller is ready once its port is open",
  async (t) => {
    const api = await startEmbeddedApi({ listen: [{}], definitions: crds })
    t.teardown(() => api.close())
    api.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
    const blocker = createServer().listen(0, "0.0.0.0")
    t.teardown(() => void blocker.close())
    await new Promise((resolve) => blocker.once("listening", resolve))
    const { port } = blocker.address() as { port: number }

    const certificates = path.join(directory, "certs")
    const socket = path.join(directory, "debug.sock")
    const daemon = controller(
      api.url,
      "--port=0",
      "--disable-cert-rotation",
      `--cert-dir=${certificates}`,
      `--webhook-port=${port}`,
      `--debug-socket=${socket}`,
    )
    await pollUntil("waiting for the missing files to be named", 30_000, async () =>
      daemon.log().includes("The HTTPS port stays closed until the certificate files are valid") ? true : undefined,
    )
    const ready = () => run("curl", ["-sS", "--unix-socket", socket, "http://localhost/readyz"]).catch(() => undefined)
    const closed = "not ready: the webhook port is not open yet\n"
    t.is((await pollUntil("waiting for the debug socket", 30_000, ready)).stdout, closed)

    fs.mkdirSync(certificates)
    const files = ["-keyout", path.join(certificates, "tls.key"), "-out", path.join(certificates, "tls.crt")]
    await run("openssl", [..."req -x509 -newkey rsa:2048 -nodes -subj /CN=x -days 2".split(" "), ...files])
    await pollUntil("waiting for the port in use to be named", 30_000, async () =>
      daemon.log().includes(`cannot listen on 0.0.0.0:${port}: the address is in use`) ? true : undefined,
    )
    t.is((await ready())?.stdout, closed)

    await new Promise((resolve) => blocker.close(resolve))
    await pollUntil("waiting for the port", 30_000, async () =>
      daemon.log().includes("webhooks enabled") ? true : undefined,
    )
    t.is((await ready())?.stdout, "ok\n")
    t.is(api.objects.get("v1", "Secret", "metallb-webhook-cert", namespace), undefined, "no Secret was made")

    daemon.child.kill("SIGTERM")
    t.is(await daemon.ended, 0)
    await api.close()
  },
)
