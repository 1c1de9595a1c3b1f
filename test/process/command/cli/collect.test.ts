import { spawn } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { fileURLToPath } from "node:url"
import test, { type ExecutionContext } from "ava"
import { stringifyExactJson } from "../../../../common/exact-json.ts"
import { addresses, namespace, pool, service, stage } from "../../../support/controller/processes.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { until } from "../../../support/until.ts"
import { podGateway } from "../../../support/cli/pod-gateway.ts"
import { unpacked } from "../../../support/cli/unpack.ts"

const main = fileURLToPath(new URL("../../../../command/cli/main.ts", import.meta.url))
const token = "PLANTED-kubeconfig-token-0001"
const ownFlag = "--history-dir=/var/lib/troupe"

async function collected(args: readonly string[], cwd: string) {
  const child = spawn(process.execPath, [main, "collect", ...args], { cwd, stdio: ["ignore", "pipe", "pipe"] })
  const out: Buffer[] = []
  let error = ""
  child.stdout.on("data", (data: Buffer) => out.push(data))
  child.stderr.on("data", (data) => {
    error += String(data)
  })
  const code = await new Promise<number | null>((resolve) => child.on("close", resolve))
  return { code, out: Buffer.concat(out), error }
}

/** Returns the files that contain the secret, in plain text or in base64. */
function leaks(files: ReadonlyMap<string, string>, secret: string): readonly string[] {
  const found: string[] = []
  for (const [name, content] of files) {
    const decoded = [...content.matchAll(/[A-Za-z0-9+/_-]{12,}/g)].flatMap(([text]) =>
      // The base64 text may start at any offset.
      [0, 1, 2, 3].map((skip) => Buffer.from(text.slice(skip), "base64").toString("latin1")),
    )
    if (content.includes(secret)) found.push(`${name}: ${content.split("\n").find((line) => line.includes(secret))}`)
    if (decoded.some((text) => text.includes(secret))) found.push(`${name}: in base64`)
  }
  return found
}

async function setUp(t: ExecutionContext) {
  const set = await stage()
  t.teardown(set.close)
  const gateway = await podGateway(set.api.url)
  t.teardown(gateway.close)
  const kubeconfig = path.join(set.directory, "operator.kubeconfig")
  fs.writeFileSync(
    kubeconfig,
    JSON.stringify({
      clusters: [{ name: "c", cluster: { server: gateway.url } }],
      users: [{ name: "u", user: { token } }],
      contexts: [{ name: "x", context: { cluster: "c", user: "u" } }],
      "current-context": "x",
    }),
  )

  const { api } = set
  const pod = (name: string, component: string, restartCount = 0) =>
    api.objects.put({
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name, namespace, labels: { "app.kubernetes.io/component": component } },
      spec: { nodeName: "node-1", containers: [{ name: component, image: "troupe", args: [ownFlag] }] },
      status: { phase: "Running", podIP: "192.0.2.11", containerStatuses: [{ name: component, restartCount }] },
    })

  const collect = async (...args: readonly string[]) => {
    const ran = await collected(["--kubeconfig", kubeconfig, "--out", "-", ...args], set.directory)
    t.is(ran.code, 0, ran.error)
    return { ...ran, files: await unpacked(ran.out) }
  }
  return { ...set, gateway, kubeconfig, pod, collect }
}

test.serial("the archive has objects, logs, explanations and the daemons' status", async (t) => {
  const { api, directory, controller, gateway, kubeconfig, pod, collect } = await setUp(t)
  api.objects.put({ apiVersion: "v1", kind: "Node", metadata: { name: "node-1" } })
  api.objects.put(pool("p", "10.0.0.0/31", "fc00::/64"))
  for (const name of ["a", "b", "c"]) api.objects.put(service(name))
  const daemon = controller("controller", "--leader-elect-lease-duration=60s")
  await until(async () => (await daemon.debugGet("/readyz")) === "ok\n")
  const stored = () => stringifyExactJson(api.objects.get("metallb.io/v1beta1", "IPAddressPool", "p", namespace))
  await until(() => stored().includes('"assignedIPv4":2'))
  // The pool's status does not wait for those of the Services.
  await until(() => ["a", "b"].every((name) => addresses(api).get(name) !== ""))
  // These are written in the background, and the archive has no file for an empty list.
  await until(() => api.objects.list("v1", "Event", "default").length > 0)
  await until(() => api.objects.list("metallb.io/v1beta1", "ConfigurationState", namespace).length > 0)
  // On a busy machine, an early scrape can lack the allocator's metrics.
  await until(async () => String(await daemon.debugGet("/metrics")).includes('addresses_total{pool="p"}'))
  pod("controller-1", "controller", 2)
  pod("speaker-1", "speaker")
  api.objects.put({ ...service("other"), metadata: { name: "other", namespace } })
  gateway.logs.set("controller-1/controller", "2026-07-16T15:00:00Z newest\n")
  gateway.logs.set("controller-1/controller/previous", "2026-07-16T14:00:00Z before the crash\n")
  gateway.forwards.set("controller-1", path.join(directory, "controller.sock"))

  const { files, error } = await collect("--since", "90m")
  t.regex(error, /^the archive: \d+ files, 0\.\d MiB before compression\n\d items could not be collected/)
  t.like(JSON.parse(files.get("about.json") ?? ""), { namespace, server: gateway.url, context: "x" })
  t.is(files.get("pods/controller-1/controller.log"), "2026-07-16T15:00:00Z newest\n")
  t.is(files.get("pods/controller-1/controller.previous.log"), "2026-07-16T14:00:00Z before the crash\n")
  t.true(gateway.requests.some((one) => one.includes("/log?container=controller&sinceSeconds=5400&timestamps=true")))
  t.is(files.get("daemons/controller-1/readyz.txt"), "ok\n", files.get("errors.txt"))
  t.regex(
    files.get("daemons/controller-1/metrics.txt") ?? "",
    /^metallb_allocator_addresses_total\{pool="p"\} 92233720368547\d+$/m,
  )
  t.true(files.get("daemons/controller-1/actors.json")?.includes('"/controller/allocator/pools/p"'))
  t.false(files.has("daemons/controller-1/status.json"), "a controller has none")
  t.regex(files.get("objects/ipaddresspools.yaml") ?? "", /availableIPv6: 9223372036854775807\n/, "to the last digit")
  for (const name of ["services", "nodes", "namespaces", "pods", "leases", "configurationstates", "events-of-services"])
    t.true(files.has(`objects/${name}.yaml`), name)
  t.regex(files.get("explain/default/a.txt") ?? "", /^Service default\/a has 10\.0\.0\.[01] from pool p\n/)
  t.is([...files].filter(([name, text]) => name.startsWith("explain/") && text.includes("has no address")).length, 2)

  // errors.txt lists the missing parts.
  const errors = files.get("errors.txt") ?? ""
  t.regex(errors, /^pods\/speaker-1\/speaker\.log: /m)
  t.regex(
    errors,
    /^daemons\/speaker-1: port forwarding: you may not forward ports to Pods in namespace metallb-system \(missing permission: get and create pods\/portforward\)/m,
  )
  t.notRegex(errors, /frr/, "what is not installed is no error")

  // The archive can be analyzed without the cluster.
  const state = path.join(directory, "objects")
  fs.mkdirSync(state)
  for (const [name, content] of files)
    if (name.startsWith("objects/")) fs.writeFileSync(path.join(directory, name), content)
  const again = spawn(process.execPath, [main, "explain", "service", "default/a", "--state", state])
  let explained = ""
  again.stdout.on("data", (data) => {
    explained += String(data)
  })
  await new Promise((resolve) => again.on("close", resolve))
  t.regex(
    explained,
    /^default\/a does not answer at .*\nFor the fix, run: .*\n\nService default\/a has 10\.0\.0\.[01] from pool p\n/,
  )

  // Without port forwarding, the controller is queried through the proxy. By default only the owner can read the archive.
  gateway.forwards.clear()
  gateway.proxied.set("controller-1", path.join(directory, "controller.sock"))
  const file = await collected(["--kubeconfig", kubeconfig], directory)
  t.is(file.code, 0, file.error)
  const archives = fs.readdirSync(directory).filter((name) => /^troupe-collect-\d{8}-\d{6}\.tar\.gz$/.test(name))
  t.is(archives.length, 1)
  t.is(fs.statSync(path.join(directory, archives[0] ?? "")).mode & 0o777, 0o600)
  const second = await unpacked(fs.readFileSync(path.join(directory, archives[0] ?? "")))
  t.is(second.get("daemons/controller-1/readyz.txt"), "ok\n")
  t.true(second.get("daemons/controller-1/actors.json")?.includes('"/controller/allocator/pools/p"'))
  t.notRegex(second.get("errors.txt") ?? "", /controller-1/, "one way is enough")
})

test.serial("the archive contains no secret", async (t) => {
  const { api, gateway, pod, collect } = await setUp(t)
  const planted: string[] = [token]
  const plant = (where: string): string => {
    const secret = `PLANTED-${where}-${String(planted.length).padStart(4, "0")}`
    planted.push(secret)
    return secret
  }
  const encoded = (text: string) => Buffer.from(text).toString("base64")
  const put = (apiVersion: string, kind: string, name: string, rest: object, metadata: object = {}) => {
    const applied = JSON.stringify({ apiVersion, kind, metadata: { name, namespace }, ...rest })
    const annotations = { "kubectl.kubernetes.io/last-applied-configuration": applied }
    api.objects.put({ apiVersion, kind, metadata: { name, namespace, annotations, ...metadata }, ...rest })
  }
  const pem = (name: string) =>
    `-----BEGIN PRIVATE KEY-----\n${encoded(name.repeat(3))
      .match(/.{1,64}/g)
      ?.join("\n")}\n-----END PRIVATE KEY-----\n`

  const basic = plant("basic-auth")
  put("v1", "Secret", "peer", { type: "kubernetes.io/basic-auth", data: { password: encoded(basic) } })
  const typed = plant("string-data")
  put("v1", "Secret", "typed", { type: "Opaque", stringData: { anything: typed } })
  const gossip = plant("memberlist")
  put("v1", "Secret", "memberlist", { type: "Opaque", data: { secretkey: encoded(gossip) } })
  const key = plant("tls-key")
  put("v1", "Secret", "cert", {
    type: "kubernetes.io/tls",
    data: { "tls.key": encoded(pem(key)), "tls.crt": encoded("public") },
  })

  const peer = plant("peer")
  put("metallb.io/v1beta2", "BGPPeer", "router", {
    spec: { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1", password: peer },
  })
  put("metallb.io/v1beta2", "BGPPeer", "second", {
    spec: { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.2", passwordSecret: { name: "peer" } },
  })

  const env = plant("env")
  const url = plant("url")
  const containers = [
    {
      name: "speaker",
      image: "troupe",
      args: [`--witness=redis://user:${url}@192.0.2.9:6379`, "--ml-secret-name=memberlist", ownFlag],
      env: [
        { name: "TROUPE_WITNESS_PASSWORD", value: env },
        { name: "METALLB_ML_SECRET_KEY_PATH", value: "/etc/ml_secret_key" },
      ],
    },
  ]
  const ofPods = plant("annotation-of-pods")
  const annotations = { "example.com/api-token": ofPods, "example.com/note": `says ${basic}` }
  const template = { metadata: { labels: { app: "x" }, annotations }, spec: { containers } }
  put("apps/v1", "DaemonSet", "speaker", { spec: { selector: { matchLabels: { app: "x" } }, template } })
  put("v1", "Pod", "speaker-2", { spec: { containers }, status: { phase: "Pending" } })

  const frr = plant("frr")
  // The Secret is written after the ConfigMap.
  put("v1", "ConfigMap", "bgpextras", {
    data: { extras: `! the router wants ${basic}\nrouter bgp 64512\n neighbor 192.0.2.1 password ${frr}\n` },
  })

  const annotation = plant("annotation")
  api.objects.put({
    ...service("web"),
    metadata: {
      name: "web",
      namespace: "default",
      annotations: {
        "example.com/api-token": annotation,
        "example.com/dsn": plant("under-a-plain-name"),
        "kubectl.kubernetes.io/last-applied-configuration": JSON.stringify({ note: plant("as-last-applied") }),
      },
    },
  })

  api.objects.put({
    apiVersion: "v1",
    kind: "Event",
    metadata: { name: "e1", namespace },
    involvedObject: { kind: "Pod", name: "speaker-1", namespace },
    type: "Warning",
    reason: "Failed",
    message: `dial with ${basic}`,
  })

  pod("speaker-1", "speaker")
  const logged = [
    `plain ${basic} and ${peer} and ${gossip}`,
    JSON.stringify({ msg: `said "${typed}"`, password: plant("log-json") }),
    `in base64 at any place: ${encoded(`a${peer}b`)} ${encoded(`aa${peer}bb`)} ${encoded(`aaa${peer}bbb`)}`,
    `for URLs ${Buffer.from(`??>${peer}`).toString("base64url")}`,
    `hex ${Buffer.from(env).toString("hex")}`,
    `the environment again: ${env}, redis://user:${url}@192.0.2.9`,
    `key line ${encoded(key.repeat(3)).slice(0, 64)}`,
  ]
  gateway.logs.set("speaker-1/speaker", logged.join("\n"))

  const { files } = await collect()
  t.true(files.has("pods/speaker-1/speaker.log"))
  for (const file of ["secrets", "bgppeers", "configmaps", "daemonsets", "pods", "events"])
    t.true(files.has(`objects/${file}.yaml`), file)
  for (const secret of planted) t.deepEqual(leaks(files, secret), [], secret)
  const whole = [...files.values()].join("\n")
  t.false(whole.includes(Buffer.from(env).toString("hex")))
  t.false(whole.includes("BEGIN PRIVATE KEY"))

  // References to secrets and harmless values are kept.
  t.regex(files.get("objects/secrets.yaml") ?? "", /name: memberlist\n/)
  t.regex(files.get("objects/secrets.yaml") ?? "", /password: <redacted, \d+ bytes>/)
  for (const kept of ["--ml-secret-name=memberlist", "/etc/ml_secret_key", "peerAddress: 192.0.2.1"])
    t.true(whole.includes(kept), kept)
})

test.serial("other programs appear by name alone, however much they look like ours", async (t) => {
  const { api, gateway, collect } = await setUp(t)
  const put = (apiVersion: string, kind: string, name: string, rest: object, labels = {}) =>
    api.objects.put({ apiVersion, kind, metadata: { name, namespace, labels }, ...rest })
  const run = (name: string, image: string, value: string) => ({
    name,
    image,
    env: [
      { name: "METALLB_PEERS", value },
      { name: "OTEL_HEADERS", value: "zebra" },
    ],
  })
  const deploy = (name: string, container: object) => {
    const template = { metadata: { labels: { app: name } }, spec: { containers: [container] } }
    put("apps/v1", "Deployment", name, { spec: { selector: { matchLabels: { app: name } }, template } })
  }
  const report = (name: string, involvedObject: object, message: string, component = "kubelet") =>
    put("v1", "Event", name, { involvedObject: { namespace, ...involvedObject }, message, source: { component } })

  deploy("controller", run("controller", "registry.example/metallb-controller:v0.16.1", "kept-workload"))
  deploy("controller-manager", run("controller", "other", "zebra in metallb-system"))
  put("v1", "Pod", "controller-https", { spec: { containers: [run("speaker", "other", "zebra")] } })
  const spec = {
    containers: [run("speaker", "mirror", "kept-pod"), run("proxy", "mesh", "zebra")],
    initContainers: [run("vault", "agent", "zebra")],
    volumes: [{ name: "vault", csi: { driver: "vault", volumeAttributes: { role: "zebra" } } }],
  }
  const status = {
    containerStatuses: [{ name: "proxy", lastState: { terminated: { exitCode: 1, message: "zebra" } } }],
  }
  put("v1", "Pod", "speaker-x7k2p", { spec, status }, { app: "metallb" })
  for (const container of ["controller-https/speaker", "speaker-x7k2p/proxy"]) gateway.logs.set(container, "zebra")
  gateway.logs.set("speaker-x7k2p/speaker", "kept-log")

  // Another project is named Troupe too.
  for (const name of ["controller", "speaker"]) {
    const containers = [
      { name, image: "registry.example/another/troupe:1", env: [{ name: "TROUPE_DSN", value: "zebra" }] },
    ]
    put("v1", "Pod", `troupe-${name}`, { spec: { containers } }, { "app.kubernetes.io/name": "troupe" })
    gateway.logs.set(`troupe-${name}/${name}`, "zebra")
  }

  put("v1", "ConfigMap", "troupe-notes", { data: { notes: "zebra" } })
  put("v1", "ConfigMap", "metallb-excludel2", { data: { "excludel2.yaml": "kept-configmap" } })
  put("v1", "ConfigMap", "lb-frr-startup", { data: { daemons: "kept-startup" } })
  put("v1", "Secret", "other", { stringData: { zebra: "value" } }, { owner: "zebra" })
  put("coordination.k8s.io/v1", "Lease", "other", { spec: { holderIdentity: "zebra" } })
  report("gone", { kind: "Pod", name: "controller-5d78c9869d-x7k2p" }, "kept-event")
  report("assigned", { kind: "Service", name: "web" }, "kept-report", "metallb-controller")
  report("neighbor", { kind: "Pod", name: "controller-manager-5d78c9869d-x7k2p" }, "zebra")
  report("namesake", { kind: "Pod", name: "controller-https" }, "zebra")
  report("sidecar", { kind: "Pod", name: "speaker-x7k2p", fieldPath: "spec.containers{proxy}" }, "zebra")
  report("dns", { kind: "Service", name: "controller" }, "zebra", "external-dns")

  const { files } = await collect()
  t.deepEqual(leaks(files, "zebra"), [])
  const whole = [...files.values()].join("\n")
  for (const what of ["workload", "pod", "log", "configmap", "startup", "event", "report"])
    t.regex(whole, new RegExp(`kept-${what}`))
  for (const name of ["controller-manager", "controller-https", "proxy", "troupe-notes", "dns"])
    t.regex(whole, new RegExp(`name: ${name}\n`))
})

test.serial("size limits keep the newest logs and report omissions", async (t) => {
  const { api, gateway, pod, collect } = await setUp(t)
  pod("speaker-1", "speaker")
  pod("speaker-2", "speaker")
  const line = (i: number) => `line ${String(i).padStart(7, "0")} ${"x".repeat(80)}\n`
  const all = Array.from({ length: 50_000 }, (_, i) => line(i)).join("")
  gateway.logs.set("speaker-1/speaker", all)
  gateway.logs.set("speaker-2/speaker", all)
  api.objects.put(service("web"))

  const { files } = await collect("--max-log-size", "1", "--max-size", "1.5")
  const log = files.get("pods/speaker-1/speaker.log") ?? ""
  t.true(log.length > 1024 * 1024 - 200 && log.length < 1024 * 1024 + 100)
  t.true(log.endsWith(line(49_999)))
  const parts = /^\[the first (\d+) bytes were omitted\]\n(line [\s\S]*)$/.exec(log)
  t.is(Number(parts?.[1]) + (parts?.[2]?.length ?? 0), all.length)
  t.false(files.has("pods/speaker-2/speaker.log"))
  t.regex(
    files.get("errors.txt") ?? "",
    /^pods\/speaker-2\/speaker\.log was omitted because the archive has reached --max-size$/m,
  )
})

requires(linux).serial(
  "without a cluster, collect reads this host and a daemon's socket, or prints a one-line error",
  async (t) => {
    const { directory, controller, kubeconfig } = await stage().then((set) => {
      t.teardown(set.close)
      return set
    })
    const daemon = controller("one")
    await until(async () => (await daemon.debugGet("/healthz")) === "ok\n")
    // Nothing listens on the discard port.
    const gone = kubeconfig("http://127.0.0.1:9")
    const socket = path.join(directory, "one.sock")
    const ran = await collected(
      ["--kubeconfig", gone, "--out", "here.tar.gz", "--local", "--socket", socket],
      directory,
    )
    t.is(ran.code, 0, ran.error)
    const files = await unpacked(fs.readFileSync(path.join(directory, "here.tar.gz")))
    t.regex(files.get("daemons/one/metrics.txt") ?? "", /^metallb_k8s_client_updates_total /m)
    const errors = files.get("errors.txt") ?? ""
    t.regex(errors, /^the cluster: nothing listens at http:\/\/127\.0\.0\.1:\d+ \(connection refused\)$/m)
    t.regex(files.get("local/interface-settings.txt") ?? "", /^lo\.arp_ignore = \d+$/m)

    for (const [args, message] of [
      [["--kubeconfig", "/nowhere"], /^troupe: kubeconfig \/nowhere does not exist\n$/],
      [["--kubeconfig", gone, "--out", "/nowhere/x.tar.gz"], /^troupe: \/nowhere\/x\.tar\.gz cannot be written: /],
      [["--since", "soon"], /^troupe: --since soon: expected a duration/],
      [["--max-size", "0"], /^troupe: --max-size 0: expected a number of MiB\nSee 'troupe collect --help'.\n$/],
    ] as const) {
      const refused = await collected(args, directory)
      t.is(refused.code, 1)
      t.regex(refused.error, message)
    }
  },
)
