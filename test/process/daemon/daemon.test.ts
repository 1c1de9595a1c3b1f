import { type ChildProcess, spawn, spawnSync } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import { createServer } from "node:net"
import os from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import test from "ava"
import { fetchActorTree } from "../../../command/admin/connect/debug-client.ts"
import { startEmbeddedApi } from "../../../lab/api-server/index.ts"
import { crds } from "../../../kubernetes/resources/definitions.ts"
import { createKubeClient } from "../../../lab/kube.ts"
import * as objects from "../../../lab/objects.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { childEnvironment } from "../../support/child-environment.ts"
import { frrK8sDefinitions } from "../../support/frr/kinds.ts"
import { get } from "../../support/cli/get.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"
import { eventually } from "../../support/until.ts"

const main = fileURLToPath(new URL("../../../command/cli/main.ts", import.meta.url))
const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-daemon-"))
test.after.always(() => fs.rmSync(directory, { recursive: true }))

const children = new Set<ChildProcess>()
test.afterEach.always(() => {
  for (const child of children) child.kill("SIGKILL")
})

const daemon = (...args: readonly string[]) => daemonWith({}, ...args)

function daemonWith(variables: Readonly<Record<string, string>>, ...args: readonly string[]) {
  const child = spawn(process.execPath, [main, ...args], {
    stdio: ["pipe", "pipe", "pipe"],
    env: { ...childEnvironment, ...variables },
  })
  children.add(child)
  let out = ""
  let error = ""
  child.stdout.on("data", (data) => {
    out += String(data)
  })
  child.stderr.on("data", (data) => {
    error += String(data)
  })
  const ended = new Promise<{ code: number | null; out: string; error: string }>((resolve) =>
    child.on("close", (code) => resolve({ code, out, error })),
  )
  return {
    child,
    ended,
    lines: () =>
      out
        .trim()
        .split("\n")
        .filter(Boolean)
        .map((line) => JSON.parse(line) as Line),
  }
}
type Line = Readonly<Record<string, unknown>>

function kubeconfig(server: string): string {
  const file = path.join(directory, `${server.replaceAll(/\W/g, "-")}.kubeconfig`)
  fs.writeFileSync(
    file,
    JSON.stringify({
      clusters: [{ name: "c", cluster: { server } }],
      users: [{ name: "u", user: {} }],
      contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
      "current-context": "x",
    }),
  )
  return file
}

const quiet = ["--namespace=metallb-system", "--port=0", "--health-probe-port=0"]
const alone = [...quiet, "--webhook-mode=disabled"]
/** Below the ephemeral port range, so that no other socket takes it while it is free. */
const port = 29_000 + (process.pid % 1000)

for (const [what, args, message] of [
  ["an unknown flag", ["controller", "--nope"], /^troupe: controller: flag provided but not defined: -nope\. /],
  [
    "an unknown log level",
    ["controller", "--log-level=loud"],
    /^troupe: failed to initialize logging: failed to parse log level: loud\n$/,
  ],
  [
    "no namespace",
    ["controller"],
    /^troupe: Unable to get namespace from pod service account data, please specify --namespace or METALLB_NAMESPACE: there is no \/var\/run\//,
  ],
  [
    "a kubeconfig that is not there",
    ["controller", ...quiet, "--kubeconfig=/nowhere"],
    /^troupe: failed to create k8s client: kubeconfig \/nowhere does not exist\n$/,
  ],
  [
    "an unknown webhook mode",
    ["controller", ...quiet, "--webhook-mode=maybe"],
    /^troupe: invalid webhookmode value "maybe": /,
  ],
  [
    "cipher suites without TLS 1.2",
    ["controller", ...quiet, "--tls-cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA"],
    /^troupe: failed to parse TLS configuration: cipher suites cannot be configured with TLS 1.3\n$/,
  ],
  [
    "a profiling address that is none",
    ["controller", ...alone, "--pprof-bind-address=6060", "--kubeconfig", kubeconfig("http://127.0.0.1:9")],
    /^troupe: pprof-bind-address: "6060" is not host:port\n$/,
  ],
  ["no node name", ["speaker", ...quiet], /^troupe: must specify --node-name or METALLB_NODE_NAME\n$/],
  [
    "a gossip port that is none",
    ["speaker", ...quiet, "--node-name=a", "--ml-bindaddr=127.0.0.1", "--ml-labels=a=b", "--ml-bindport=x"],
    /^troupe: unable to parse ml-bindport: "x" is not a port\n$/,
  ],
  [
    "gossip on all addresses without the node's own",
    ["speaker", ...quiet, "--node-name=a", "--ml-bindaddr=0.0.0.0", "--ml-labels=a=b"],
    /^troupe: --ml-bindaddr 0\.0\.0\.0 needs the node's IP address in --host/,
  ],
  [
    "the node's old IP address",
    ["speaker", ...quiet, "--node-name=a", "--ml-bindaddr=203.0.113.77", "--ml-labels=a=b"],
    /^troupe: --ml-bindaddr 203\.0\.113\.77: this node has no such IP address/,
  ],
  ["an unknown command", ["juggle"], /unknown command 'juggle'/],
  ["no daemon at the socket", ["actors", "--socket=/nowhere.sock"], /^troupe: no response from \/nowhere.sock: /],
] as const) {
  test.serial(`${what}: one line on standard error, exit code 1, no stack trace`, async (t) => {
    const { code, error } = await daemon(...args).ended
    t.is(code, 1)
    t.regex(error, message)
    t.notRegex(error, /\n\s+at /)
  })
}

test.serial("start-up errors are logged with MetalLB's messages", async (t) => {
  for (const [args, msg, error] of [
    [["--kubeconfig=/nowhere"], "failed to create k8s client", "kubeconfig /nowhere does not exist"],
    [["--tls-min-version=x"], "failed to parse TLS configuration", 'parsing tls-min-version: unknown tls version "x"'],
    [
      ["--webhook-mode=maybe"],
      "failed to start",
      'invalid webhookmode value "maybe": must be enabled, disabled or onlywebhook',
    ],
  ] as const) {
    const controller = daemon("controller", ...quiet, ...args)
    t.is((await controller.ended).code, 1)
    t.like(controller.lines().at(-1), { level: "error", op: "startup", msg, error })
  }
})

test.serial("METALLB_BGP_TYPE has MetalLB's values and errors", (t) => {
  const run = (backend: string, ...more: string[]) => {
    const args = [main, "speaker", ...quiet, "--node-name=a", "--kubeconfig=/nowhere", ...more]
    return spawnSync(process.execPath, args, {
      encoding: "utf8",
      env: { ...childEnvironment, METALLB_BGP_TYPE: backend },
    }).stdout
  }
  for (const backend of ["native", "frr", "frr-k8s"])
    t.true(run(backend).includes("failed to create k8s client"), `${backend}: the start goes on`)
  for (const backend of ["", "bird"]) t.true(run(backend).includes(`unsupported BGP implementation type: ${backend}`))
  const passthrough = "--frrk8s-secret-passthrough"
  t.true(run("native", passthrough).includes(`${passthrough} requires METALLB_BGP_TYPE=frr-k8s`))
  t.true(run("frr-k8s", passthrough).includes(`${passthrough} requires --frrk8s-namespace to be set`))
})

requires(linux).serial("a speaker that returns to native BGP deletes its FRRConfiguration", async (t) => {
  const api = await startEmbeddedApi({
    listen: [{}],
    definitions: [...crds, ...frrK8sDefinitions],
  })
  t.teardown(() => api.close())
  const namespace = "frr-k8s-system"
  const [apiVersion, kind] = ["frrk8s.metallb.io/v1beta1", "FRRConfiguration"]
  api.objects.put({ apiVersion: "v1", kind: "Namespace", metadata: { name: namespace } })
  for (const name of ["metallb-a", "metallb-b", "mine"])
    api.objects.put({ apiVersion, kind, metadata: { name, namespace }, spec: {} })
  daemon("speaker", ...quiet, "--node-name=a", `--frrk8s-namespace=${namespace}`, `--kubeconfig=${kubeconfig(api.url)}`)
  const names = () => api.objects.list(apiVersion, kind, namespace).map(({ metadata }) => metadata.name)
  await pollUntil("waiting for the object of this node to go", 60_000, async () => !names().includes("metallb-a"))
  t.deepEqual(names(), ["metallb-b", "mine"])
})

requires(linux).serial(
  "a speaker whose FRR loads nothing halts a rollout, unless its node has just booted",
  async (t) => {
    const api = await startEmbeddedApi({ listen: [{}], definitions: crds })
    t.teardown(() => api.close())
    const metadata = { name: "router", namespace: objects.systemNamespace }
    const spec = { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1" }
    api.objects.put(objects.buildNamespace(objects.systemNamespace))
    api.objects.put({ apiVersion: "v1", kind: "Node", metadata: { name: "a" } })
    api.objects.put({ apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", metadata, spec })

    for (const [windowSeconds, reason] of [
      [0, /FRR has never loaded a configuration of this speaker: the FRR reloader is not running/],
      [999_999_999, /^ok|waiting up to 30 s/],
    ] as const) {
      const files = fs.mkdtempSync(`${directory}/frr-`)
      const socketPath = `${files}/debug.sock`
      const paths = { FRR_CONFIG_FILE: `${files}/frr.conf`, FRR_RELOADER_PID_FILE: `${files}/reloader.pid` }
      const flags = [
        `--boot-window-seconds=${windowSeconds}`,
        `--debug-socket=${socketPath}`,
        "--bgp-debounce-timeout=100",
      ]
      const variables = { METALLB_BGP_TYPE: "frr", FRR_VTY_DIRECTORY: files, ...paths }
      const speaker = daemonWith(
        variables,
        "speaker",
        ...quiet,
        ...flags,
        "--node-name=a",
        `--kubeconfig=${kubeconfig(api.url)}`,
      )
      await pollUntil("waiting for the reload to fail", 60_000, async () =>
        speaker.lines().some(({ msg }) => msg === "FRR did not apply the configuration"),
      )
      await eventually(t, async (t) => t.regex((await get({ socketPath }, "/readyz")).body, reason))
      speaker.child.kill("SIGKILL")
    }
  },
)

test.serial("with an invalid BGPPeer, a speaker is ready only if it has started with its node", async (t) => {
  const api = await startEmbeddedApi({ listen: [{}], definitions: crds })
  t.teardown(() => api.close())
  const namespace = objects.systemNamespace
  const spec = { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1", passwordSecret: { name: "missing" } }
  const putPod = (name: string, revision: string) =>
    api.objects.put({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace, labels: { "controller-revision-hash": revision } },
      spec: { containers: [{ name: "speaker", image: "troupe" }] },
    })
  api.objects.put(objects.buildNamespace(namespace))
  api.objects.put({ apiVersion: "v1", kind: "Node", metadata: { name: "a" } })
  api.objects.put({ apiVersion: "metallb.io/v1beta2", kind: "BGPPeer", metadata: { name: "router", namespace }, spec })
  putPod("old", "1")
  // A Pod's age counts in whole seconds.
  const createdMs = Date.now()
  await pollUntil("waiting for the next second", 60_000, async () => Date.now() > createdMs + 1_000)
  putPod("upgraded", "2")

  for (const [podName, windowSeconds, reason] of [
    ["old", 999_999_999, /^ok/],
    ["old", 0, /the configuration is invalid/],
    ["upgraded", 999_999_999, /the configuration is invalid/],
  ] as const) {
    const socketPath = `${fs.mkdtempSync(`${directory}/boot-`)}/debug.sock`
    const flags = [`--boot-window-seconds=${windowSeconds}`, `--pod-name=${podName}`, `--debug-socket=${socketPath}`]
    const speaker = daemon("speaker", ...quiet, ...flags, "--node-name=a", `--kubeconfig=${kubeconfig(api.url)}`)
    await pollUntil("waiting for the debug socket", 60_000, async () => fs.existsSync(socketPath))
    await eventually(t, async (t) => t.regex((await get({ socketPath }, "/readyz")).body, reason))
    speaker.child.kill("SIGKILL")
  }
})

test.serial("--help names the flags and exits 0", async (t) => {
  const { code, out } = await daemon("speaker", "--help").ended
  t.is(code, 0)
  t.regex(out, /--ml-bindaddr text/)
})

test.serial("the daemon waits for an API server that is down at start, and SIGTERM stops it gracefully", async (t) => {
  t.timeout(60_000)
  const socket = path.join(directory, "late.sock")
  const controller = daemon(
    "controller",
    ...alone,
    `--kubeconfig=${kubeconfig(`http://127.0.0.1:${port}`)}`,
    `--debug-socket=${socket}`,
  )
  await pollUntil("waiting for the controller to log that the API server is unreachable", 60_000, async () =>
    controller.lines().some((line) => JSON.stringify(line).includes("connection refused")) ? true : undefined,
  )
  const before = await pollUntil("waiting for the debug socket", 30_000, () =>
    get({ socketPath: socket }, "/readyz").catch(() => undefined),
  )
  const disabled = controller.lines().find(({ msg }) => String(msg).startsWith("webhooks are disabled"))
  t.regex(String(disabled?.["msg"]), /The API server checks each object only against its schema and CEL rules/)
  t.is(before.status, 503)
  t.like(await get({ socketPath: socket }, "/healthz"), { status: 200 }, "alive all the same")

  const api = await startEmbeddedApi({
    listen: [{ host: "127.0.0.1", port }],
    definitions: crds,
  })
  const cluster = createKubeClient(api.url)
  for (const name of ["default", objects.systemNamespace]) await cluster.apply(objects.buildNamespace(name))
  await cluster.apply({
    apiVersion: "metallb.io/v1beta1",
    kind: "IPAddressPool",
    metadata: { name: "p", namespace: objects.systemNamespace },
    spec: { addresses: ["192.0.2.0/30"] },
  })
  // A standby is ready too, and may try the Lease again only seconds later.
  await pollUntil("waiting for readiness", 45_000, async () =>
    (await get({ socketPath: socket }, "/readyz")).body === "ok\n" ? true : undefined,
  )

  await cluster.apply(objects.buildService("web"))
  await pollUntil("waiting for an address", 10_000, async () => {
    const { body } = await get({ socketPath: socket }, "/metrics")
    return body.includes('metallb_allocator_addresses_in_use_total{pool="p"} 1') ? true : undefined
  })
  const { body } = await get({ socketPath: socket }, "/metrics")
  for (const line of [
    'metallb_allocator_addresses_total{pool="p"} 4',
    "metallb_k8s_client_config_loaded_bool 1",
    "metallb_k8s_client_config_stale_bool 0",
  ])
    t.true(body.includes(line), line)
  const { tree } = await fetchActorTree(socket)
  t.true(JSON.stringify(tree).includes('"/controller/allocator/pools/p"'))

  controller.child.kill("SIGTERM")
  const { code, error } = await controller.ended
  t.is(code, 0, error)
  t.like(controller.lines().at(-1), { level: "info", op: "shutdown", msg: "done" })
  for (const line of controller.lines()) {
    for (const key of ["ts", "level", "caller", "msg"]) t.is(typeof line[key], "string", JSON.stringify(line))
  }
  await api.close()
})

requires(linux).serial("a daemon uses no transparent huge pages", async (t) => {
  const { child } = daemon("speaker", ...quiet, "--node-name=a", `--kubeconfig=${kubeconfig("https://127.0.0.1:9")}`)
  await eventually(t, async (t) => t.regex(fs.readFileSync(`/proc/${child.pid}/status`, "utf8"), /^THP_enabled:\s0$/m))
})

test.serial("with --exit-with-stdin it ends when standard input does", async (t) => {
  const controller = daemon(
    "controller",
    ...alone,
    `--kubeconfig=${kubeconfig("http://127.0.0.1:65123")}`,
    "--exit-with-stdin",
  )
  await pollUntil("waiting for the first line", 60_000, async () => (controller.lines().length > 1 ? true : undefined))
  controller.child.stdin.end()
  t.is((await controller.ended).code, 0)
})

test.serial("a port that cannot be opened is logged, counted and retried, and blocks nothing else", async (t) => {
  t.timeout(90_000)
  const api = await startEmbeddedApi({ listen: [{}], definitions: crds })
  t.teardown(() => api.close())
  const blocker = createServer().listen(port, "0.0.0.0")
  t.teardown(() => void blocker.close())
  await once(blocker, "listening")

  const certificates = path.join(directory, "metrics-certificates")
  const socket = path.join(directory, "ports.sock")
  const controller = daemon(
    "controller",
    `--kubeconfig=${kubeconfig(api.url)}`,
    "--namespace=metallb-system",
    "--webhook-mode=disabled",
    `--debug-socket=${socket}`,
    `--health-probe-port=${port}`,
    "--port=21234",
    `--metrics-cert-dir=${certificates}`,
  )
  const debugGet = (at: string) => get({ socketPath: socket }, at).catch(() => undefined)
  await pollUntil("waiting for readiness", 45_000, async () =>
    (await debugGet("/readyz"))?.status === 200 ? true : undefined,
  )

  const messages = controller.lines().map(({ msg }) => msg)
  t.true(
    messages.includes(`cannot open the health port: cannot listen on 0.0.0.0:${port}: the address is in use; retrying`),
  )
  t.true(
    messages.includes(
      `cannot open the metrics port: ${certificates}/tls.crt cannot be read: no such file or directory; retrying`,
    ),
  )

  const open = async () => [
    ...((await debugGet("/metrics"))?.body ?? "").matchAll(/^troupe_port_open.port="(\w+)". (\d)/gm),
  ]
  t.deepEqual(
    (await open()).map(([, name, value]) => [name, value]),
    [
      ["health", "0"],
      ["metrics", "0"],
      ["debug", "1"],
    ],
  )

  blocker.close()
  await pollUntil("waiting for the health port", 60_000, async () =>
    (await open()).some(([, name, value]) => name === "health" && value === "1") ? true : undefined,
  )
  t.like(await get({ host: "127.0.0.1", port }, "/readyz"), { status: 200 })
  t.like(await get({ host: "127.0.0.1", port }, "/debug/actors"), { status: 200 })

  const other = Object.values(os.networkInterfaces())
    .flat()
    .find((address) => address?.family === "IPv4" && !address.internal)?.address
  if (other === undefined) t.log("this host has no other address: asking from elsewhere is not tried")
  else {
    t.like(await get({ host: other, port }, "/readyz"), { status: 200 })
    for (const at of ["/debug/actors", "/metrics"]) t.like(await get({ host: other, port }, at), { status: 404 }, at)
  }

  controller.child.kill("SIGTERM")
  t.is((await controller.ended).code, 0)
})

requires(linux).serial("the health port answers during a slow start", async (t) => {
  // Credentials come from a plugin that blocks until the test releases it.
  const go = path.join(directory, "go")
  const file = kubeconfig("https://127.0.0.1:9")
  const config = JSON.parse(fs.readFileSync(file, "utf8")) as { users: object[] }
  const exec = {
    apiVersion: "client.authentication.k8s.io/v1",
    interactiveMode: "Never",
    command: "sh",
    args: ["-c", `while [ ! -e ${go} ]; do sleep 0.1; done; exit 1`],
  }
  config.users = [{ name: "u", user: { exec } }]
  fs.writeFileSync(file, JSON.stringify(config))
  const args = ["--namespace=metallb-system", "--port=0", `--health-probe-port=${port}`, `--kubeconfig=${file}`]
  const speaker = daemon("speaker", "--node-name=a", ...args)
  const at = { host: "127.0.0.1", port }
  await pollUntil("waiting for the health port", 60_000, async () => get(at, "/healthz").catch(() => undefined))
  t.deepEqual(await get(at, "/readyz"), { status: 503, body: "not ready: the daemon is starting\n" })
  fs.writeFileSync(go, "")
  t.is((await speaker.ended).code, 1)
})
