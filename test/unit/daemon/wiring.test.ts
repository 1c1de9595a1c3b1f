import test from "ava"
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { mock } from "node:test"
import { inspect } from "node:util"
import { controllerFlags, speakerFlags } from "../../../daemon/flags/daemon.ts"
import { readSetting, type Role, runDaemon, type Settings } from "../../support/daemon-wiring.ts"

const directory = mkdtempSync(path.join(tmpdir(), "troupe-wiring-"))
test.after.always(() => rmSync(directory, { recursive: true }))
const file = path.join(directory, "secretkey")
const secret = "0123456789abcdef"
writeFileSync(file, secret)

/** A flag, the settings that it changes, and the other flags or variables that this needs. */
type Row = readonly [flag: string, changes: Settings, given?: readonly string[]]

const [layer2, gossip] = ["/speaker.threads.layer2.config", "/speaker.threads.gossip.config"]
const draining = "/speaker.threads.draining.config"
const withGossip = ["--ml-bindaddr=192.0.2.1", "--ml-labels=app=speaker"]
const withDraining = [...withGossip, "--connection-draining"]
const apiAddress = "/speaker.apiAddress.address"
const withApiAddress = [...withGossip, "--host=192.0.2.1", "--api-server-address=192.0.2.100"]
const withWitness = ["--witness=rediss://redis.example"]
const withFrr = ["METALLB_BGP_TYPE=frr"]
const withFrrK8s = ["METALLB_BGP_TYPE=frr-k8s"]

/** Several settings with one value. */
const all = (value: unknown, ...paths: string[]): Settings => Object.fromEntries(paths.map((path) => [path, value]))

const ciphers = "TLS_AES_128_GCM_SHA256:TLS_AES_256_GCM_SHA384:TLS_CHACHA20_POLY1305_SHA256:AES128-SHA"
/** @param ports The paths of the TLS settings of each port that has some. */
const listTlsRows = (...ports: string[]): Row[] => [
  ["--tls-min-version=VersionTLS12", all("TLSv1.2", ...ports.map((port) => `${port}.minVersion`))],
  ["--tls-curve-preferences=29,23", all("X25519:P-256", ...ports.map((port) => `${port}.ecdhCurve`))],
  [
    "--tls-cipher-suites=TLS_RSA_WITH_AES_128_CBC_SHA",
    all(ciphers, ...ports.map((port) => `${port}.ciphers`)),
    ["--tls-min-version=VersionTLS12"],
  ],
]

const shared: readonly Row[] = [
  ["--kubeconfig=/etc/kubeconfig", { "client.kubeconfig": "/etc/kubeconfig" }],
  ["--port=7472", { "metrics-port.port": 7472 }],
  ["--metrics-cert-dir=/etc/metrics", { "metrics-port.certDirectory": "/etc/metrics" }],
  ["--health-probe-port=8081", { "health-port.port": 8081 }],
  ["--log-level=debug", { logLevel: "debug" }],
  ["--debug-socket=/run/debug.sock", { "debug-port.socket": "/run/debug.sock" }],
  [
    "--debug-kill",
    // The health port goes on to ask for a token.
    { "debug-port-replies.kill.status": 200, "health-port-replies.kill.status": 401 },
    ["--debug-socket=/run/debug.sock"],
  ],
  ["--history-entries=50", { "/history.maxEntries": 50 }],
  ["--exit-with-stdin", { hasStopped: true }],
  ["--pprof-bind-address=127.0.0.1:6060", { "profiling-port.host": "127.0.0.1", "profiling-port.port": 6060 }],
]

const controller: readonly Row[] = [
  ...shared,
  ...listTlsRows("metrics-port.settings", "webhook-port.tls.settings"),
  ["--api-server-address=192.0.2.100", { "api.ownApiAddress": "192.0.2.100" }],
  [
    "--namespace=lb",
    all(
      "lb",
      ...["api", "/controller", "lease", "webhooks", "rotation", "gossipSecret", "initialPool"].map(
        (part) => `${part}.namespace`,
      ),
    ),
    ["--ml-secret-name=key", "--initial-addresses=dhcp"],
  ],
  ["--port=7472", { "/dead-nodes.probePorts": [7946, 7472] }],
  [
    "--address-sources",
    { "/address-sources.loadBalancerClass": "", "initialPool.hasSources": true },
    ["--initial-addresses=dhcp"],
  ],
  [
    "--lb-class=blue",
    all("blue", "/controller.loadBalancerClass", "/address-sources.loadBalancerClass"),
    ["--address-sources"],
  ],
  [
    "--pod-name=pod-1",
    { "api.podName": "pod-1", "lease.identity": /^pod-1_/, "health-port-replies.history.body": /"name":"pod-1"/ },
  ],
  ["--history-dir=/var/history", { "/history.files.file": "/var/history/controller.jsonl" }],
  ["--ml-secret-name=key", { "gossipSecret.name": "key" }],
  ["--deployment=owner", { "gossipSecret.deployment": "owner" }, ["--ml-secret-name=key"]],
  ["--initial-addresses=192.0.2.0/28", { "initialPool.addresses": "192.0.2.0/28" }],
  ["--leader-elect=false", { lease: undefined }],
  ["--leader-elect-required", { "health-port-replies.ready.body": /cannot lead without the permissions/ }],
  [
    "--leader-elect-lease-duration=30s",
    { "lease.leaseDurationMs": 30_000, "lease.renewDeadlineMs": 20_000, "lease.retryPeriodMs": 4_000 },
  ],
  ["--address-retention=2d", { "/controller.retention.durationMs": 48 * 3_600_000 }],
  ["--dead-node-endpoints=fence", { "/dead-nodes.shouldFence": true }],
  ["--dead-node-after=5s", { "/dead-nodes.limits.afterMs": 5_000 }],
  ["--dead-node-limit=3", { "/dead-nodes.limits.atOnce": 3 }],
  ["--ml-bindport=7000", { "/dead-nodes.probePorts": [7000, 9120] }],
  ["--node-name=n2", { "/dead-nodes.nodeName": "n2" }],
  ["--webhook-mode=disabled", all(undefined, "webhook-port", "rotation")],
  ["--webhook-mode=onlywebhook", all(undefined, "/controller", "/dead-nodes", "lease")],
  ["--webhook-secret=certificate", { "rotation.secretName": "certificate" }],
  ["--webhook-port=8443", { "webhook-port.port": 8443 }],
  ["--disable-cert-rotation", { rotation: undefined, certificateFiles: "/etc/webhook" }, ["--cert-dir=/etc/webhook"]],
  ["--cert-dir=/etc/webhook", { certificateFiles: "/etc/webhook" }, ["--disable-cert-rotation"]],
  ["--cert-service-name=hooks", { "rotation.dnsName": "hooks.troupe.svc" }],
]

const speaker: readonly Row[] = [
  ...shared,
  ...listTlsRows("metrics-port.settings"),
  [
    "--namespace=lb",
    all("lb", "api.namespace", "podWatch.namespace", "rollout.namespace", "frrK8s.namespace"),
    withFrrK8s,
  ],
  [
    "--log-level=debug",
    all(
      "debug",
      ...["layer2", "gossip", "bgp", "bfd", "observer"].map((thread) => `/speaker.threads.${thread}.config.logLevel`),
      "/capture.thread.config.logLevel",
      "/address-sources.listener.config.logLevel",
    ),
    [...withDraining, "--address-sources"],
  ],
  ["--log-level=debug", { "sidecar.logLevel": "debugging" }, withFrr],
  ["--address-sources", { "/address-sources.nodeName": "n1" }],
  ["--lb-class=blue", { "/speaker.loadBalancerClass": "blue", [`${draining}.tableName`]: "troupe-blue" }, withDraining],
  ["--pod-name=pod-1", all("pod-1", "api.podName", "podWatch.name", "rollout.name")],
  ["--history-dir=/var/history", { "/history.files.file": "/var/history/speaker.jsonl" }],
  [
    "--node-name=n2",
    all("n2", "/speaker.nodeName", `${gossip}.name`, `${draining}.nodeName`, "/address-sources.nodeName"),
    [...withDraining, "--address-sources"],
  ],
  ["--node-name=n2", all("n2", "api.nodeName", "frrK8s.nodeName"), withFrrK8s],
  ["--node-name=n2", { "health-port-replies.history.body": /"name":"n2"/ }],
  ["--node-name=n2", { "takeOver.nodeName": "n2" }, ["--frrk8s-namespace=frr"]],
  [
    "--ml-bindaddr=192.0.2.2",
    all("192.0.2.2", `${gossip}.bindAddress`, "bindCheck", "/capture.thread.config.gossip.address"),
    withGossip,
  ],
  [
    "--host=192.0.2.2",
    all("192.0.2.2", `${gossip}.advertise.address`, "/capture.thread.config.gossip.address"),
    [...withGossip, "--ml-bindaddr=0.0.0.0", "--host=192.0.2.1"],
  ],
  [
    "--host=2001:db8::2",
    { [`${gossip}.advertise.address`]: "2001:db8::2", [`${gossip}.bindAddress`]: "::" },
    [...withGossip, "--ml-bindaddr=0.0.0.0", "--host=192.0.2.1"],
  ],
  [
    "--ml-bindport=7000",
    all(7000, `${gossip}.bindPort`, "/speaker.nodeWatch.gossipPort", "/capture.thread.config.gossip.port"),
    withGossip,
  ],
  ["--ml-labels=app=other", all("app=other", "/speaker.memberlistLabels", "podWatch.labelSelector"), withGossip],
  [`--ml-secret-key-path=${directory}`, { [`${gossip}.secretKey`]: Buffer.from(secret) }, withGossip],
  [
    "--ml-secret-name=key",
    { "informer.collection.fieldSelector": "metadata.name=key" },
    [...withGossip, `--ml-secret-key-path=${directory}`],
  ],
  [
    "--ml-secret-name=key",
    { "request.path": "/api/v1/namespaces/troupe/secrets/key" },
    [...withGossip, `--ml-secret-key-path=${directory}/not-mounted`],
  ],
  ["--ml-wan-config", { [`${gossip}.profile`]: "wan" }, withGossip],
  [
    "--layer2-liveness=false",
    { "/speaker.livenessConfig.liveness": false, [`${gossip}.nodeMeta.isLivenessOff`]: true },
    withGossip,
  ],
  ["--detection-time=300ms", { "/speaker.livenessConfig.detectionMs": 300 }],
  ["--heartbeats-bypass-tc", { "/speaker.livenessConfig.bypassesTc": true }],
  ["--restart-time=10s", { "/speaker.livenessConfig.restartMs": 10_000 }],
  ["--assume-restart", { "shutdown.isRestart": true, "remove-table": undefined }, withDraining],
  ["--connection-draining", { [`${draining}.tableName`]: "troupe" }, withGossip],
  ["--connection-draining=auto", { [`${draining}.isAuto`]: true }, withGossip],
  ["--avoid-dead-nodes=false", { "/speaker.nat.avoidance": "off" }],
  ["--api-server-address=192.0.2.101", { [`${apiAddress}.ip`]: "192.0.2.101" }, withApiAddress],
  [
    "--api-server-ports=8443,9345",
    { [`${apiAddress}.ports.0`]: 8443, [`${apiAddress}.ports.1`]: 9345 },
    withApiAddress,
  ],
  ["--api-server-advertisement=api", { [`${apiAddress}.advertisement`]: "api" }, withApiAddress],
  ["--answer-ping=false", { "/speaker.nat.ping": "off" }],
  ["--layer2-conflicts=cease", { "/speaker.livenessConfig.conflictPolicy": "cease" }],
  ["--gratuitous-arp-interval=30", { [`${layer2}.repeatSeconds`]: 30 }],
  ["--layer2-max-packets-per-second=100", { [`${layer2}.maxPacketsPerSecond`]: 100 }],
  ["--layer2-promiscuous=^wlan", { [`${layer2}.promiscuousInterfaces`]: "^wlan" }],
  ["--layer2-allmulti=^eth", { [`${layer2}.allMulticastInterfaces`]: "^eth" }],
  ["--witness=redis://redis.example:7000", { "redis.host": "redis.example", "redis.port": 7000 }],
  [`--witness-password-file=${file}`, { "redis.password": secret }, withWitness],
  [`--witness-ca-file=${file}`, { "redis.tls.ca": secret }, withWitness],
  ["--witness-prefix=blue:", { "redis.prefix": "blue:" }, withWitness],
  ["--capture=false", { "/capture": undefined }],
  ["--ignore-exclude-lb", { "/speaker.ignoreExcludeLoadBalancer": true }],
  ["--last-resort-taints=a,b", { "/speaker.lastResortTaints": ["a", "b"] }],
  [
    "--boot-window-seconds=999999999",
    all(true, "hasJustBooted", "bootCheck"),
    // With the default, the result would depend on this machine's uptime.
    ["--boot-window-seconds=0"],
  ],
  ["--bgp-debounce-timeout=250", { "sidecar.debounceMs": 250 }, withFrr],
  ["--frrk8s-namespace=frr", { "frrK8s.namespace": "frr", "/speaker.frr.secrets": "speaker" }, withFrrK8s],
  ["--frrk8s-namespace=frr", all("frr", "takeOver.namespace", "frrK8s.namespace")],
  [
    "--frrk8s-secret-passthrough",
    { "/speaker.frr.secrets": "frr-k8s-only" },
    [...withFrrK8s, "--frrk8s-namespace=frr"],
  ],
]

const required = ["--namespace=troupe", "--node-name=n1"]
const daemons = [
  { role: "controller", flags: controllerFlags, rows: controller, ignored: ["webhook-http2"] },
  { role: "speaker", flags: speakerFlags, rows: speaker, ignored: [] },
] as const

for (const { role, flags, rows, ignored } of daemons) {
  test(`each flag of the ${role} has a row`, (t) => {
    const covered = new Set([...ignored, ...rows.map(([flag]) => flag.replace(/^--|=.*/g, ""))])
    t.deepEqual([...covered].sort(), flags.map(({ name }) => name).sort())
  })

  for (const [flag, changes, given = []] of rows) {
    const title = `${role} ${flag.replace(directory, "DIR")} changes ${Object.keys(changes).join(", ")}`
    test.serial(title, async (t) => {
      const before = await runDaemon(role, [...required, ...given])
      const after = await runDaemon(role, [...required, ...given, flag])
      t.not(Object.keys(changes).length, 0)
      for (const [path, expected] of Object.entries(changes)) {
        const [was, is] = [await readSetting(before, path), await readSetting(after, path)]
        if (expected instanceof RegExp) {
          t.regex(String(is), expected, path)
          t.notRegex(String(was), expected, `${path} without the flag`)
        } else {
          t.deepEqual(is, expected, path)
          t.notDeepEqual(was, expected, `${path} without the flag`)
        }
      }
    })
  }
}

test.serial("the webhooks judge by the rules of the BGP backend in METALLB_BGP_TYPE", async (t) => {
  for (const mode of ["native", "frr", "frr-k8s"])
    t.is(
      await readSetting(
        await runDaemon("controller", ["--namespace=troupe", `METALLB_BGP_TYPE=${mode}`]),
        "webhooks.mode",
      ),
      mode,
    )
})

test.serial("a speaker that gossips on one address ignores --host, as MetalLB does", async (t) => {
  const settings = await runDaemon("speaker", [...required, ...withGossip, "--host=192.0.2.99"])
  const text = inspect(settings, { depth: 6 })
  t.true(text.includes("192.0.2.1"))
  t.false(text.includes("192.0.2.99"))
})

for (const [who, role, args, everyMs] of [
  ["a leading controller", "controller", ["--leader-elect=false"], 500],
  ["a standby controller", "controller", [], 2_000],
  ["a speaker", "speaker", [], 2_000],
] satisfies [string, Role, string[], number][]) {
  test.serial(`${who} checks its connection to the API server every ${everyMs} ms`, async (t) => {
    mock.timers.enable({ apis: ["setTimeout", "setInterval"] })
    t.teardown(() => mock.timers.reset())
    await runDaemon(role, [...required, ...args], (settings) => {
      const countChecks = (forMs: number) => {
        settings["connectionChecks"] = 0
        for (let ms = 0; ms < forMs; ms += 100) mock.timers.tick(100)
        return settings["connectionChecks"]
      }
      // Each controller starts as a standby.
      countChecks(2_000)
      t.is(countChecks(10_000), 10_000 / everyMs)
    })
  })
}

test.serial("the speaker shares the BFD ports while their ConfigMap exists", async (t) => {
  await runDaemon("speaker", required, (settings) => {
    const onChange = settings["troupe/troupe-share-bfd-ports"] as (stored: object | undefined) => void
    onChange({ data: {} })
    t.like(settings["bfd-ports"], { sharesPorts: true })
    onChange(undefined)
    t.like(settings["bfd-ports"], { sharesPorts: false })
  })
})
