import { execFile, spawn } from "node:child_process"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import test, { type ExecutionContext } from "ava"
import { checkStatuses } from "../../../../command/admin/health/speakers.ts"
import { collectLiveState } from "../../../../command/admin/planning/live-state.ts"
import { withCluster } from "../../../../command/admin/connect/cluster.ts"
import { requireCollection } from "../../../../command/admin/manifests/cluster.ts"
import { parseSessionState } from "../../../../command/admin/status/node-sessions.ts"
import { sessionStateCollection } from "../../../../kubernetes/client/connection/collections.ts"
import { describeSession, listSessionViews } from "../../../../command/admin/status/bgp.ts"
import { describeLayer2, describeSpeaker } from "../../../../command/admin/status/layer2.ts"
import { readSpeakerStatuses } from "../../../../command/admin/status/read.ts"
import { formatSpeakerTable } from "../../../../command/admin/status/speakers.ts"
import { createCease } from "../../../../protocols/bgp/notification.ts"
import { ceaseSubcode } from "../../../../protocols/bgp/iana.ts"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { convertersByCrdName } from "../../../../kubernetes/resources/convert.ts"
import { crds } from "../../../../kubernetes/resources/definitions.ts"
import { childEnvironment } from "../../../support/child-environment.ts"
import { kubeconfig } from "../../../support/kubernetes/client/fake-api.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { type FakePeer, startFakePeer } from "../../../support/session/fake-peer.ts"
import { eventually, until } from "../../../support/until.ts"
import { listDamaged, serve } from "../../../support/cli/false-daemon.ts"
import { get } from "../../../support/cli/get.ts"

const main = fileURLToPath(new URL("../../../../command/cli/main.ts", import.meta.url))
const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-status-"))
const socket = path.join(directory, "speaker.sock")
test.after.always(() => fs.rmSync(directory, { recursive: true }))

const namespace = "metallb-system"
const boundMs = 120_000
/** A BGPPeer's port is at most 16384, so an ephemeral port will not do. The address is unique instead. */
const address = `127.9.${(process.pid >> 8) & 255}.${process.pid & 255}`

/** Starts a speaker process with one node, one Service, one responsive peer and one unreachable peer. */
async function setUp(fake: FakePeer) {
  const server = await startEmbeddedApi({
    listen: [{}],
    definitions: crds,
    conversions: convertersByCrdName,
  })
  const { objects } = server
  const put = (apiVersion: string, kind: string, name: string, rest: object, at: string | undefined = namespace) =>
    objects.put({ apiVersion, kind, metadata: { name, ...(at === "" ? {} : { namespace: at }) }, ...rest })
  for (const name of [namespace, "default"]) put("v1", "Namespace", name, {}, "")
  // The endpoint is in the host's network, so that this machine's IP forwarding does not matter.
  put("v1", "Node", "alpha", { status: { addresses: [{ type: "InternalIP", address: "10.244.0.1" }] } }, "")

  put("metallb.io/v1beta1", "IPAddressPool", "first", { spec: { addresses: ["192.0.2.0/24"] } })
  const communities = ["65000:7"]
  put("metallb.io/v1beta1", "BGPAdvertisement", "all", { spec: { communities } })
  const peer = (name: string, peerPort: number) =>
    put("metallb.io/v1beta2", "BGPPeer", name, {
      spec: { myASN: 64512, peerASN: 64513, peerAddress: address, peerPort, holdTime: "240s" },
    })
  peer("router", fake.port)
  // Nothing listens on the discard port.
  peer("refusing", 9)

  put(
    "v1",
    "Service",
    "web",
    {
      spec: { type: "LoadBalancer", ports: [{ port: 80 }] },
      status: { loadBalancer: { ingress: [{ ip: "192.0.2.10" }] } },
    },
    "default",
  )
  objects.put({
    apiVersion: "discovery.k8s.io/v1",
    kind: "EndpointSlice",
    metadata: { name: "web-1", namespace: "default", labels: { "kubernetes.io/service-name": "web" } },
    addressType: "IPv4",
    endpoints: [{ addresses: ["10.244.0.1"], nodeName: "alpha", conditions: { ready: true, serving: true } }],
    ports: [{ port: 80 }],
  })

  const file = path.join(directory, "kubeconfig")
  fs.writeFileSync(file, kubeconfig(server.url))
  const args = [`--namespace=${namespace}`, "--node-name=alpha", "--port=0", "--health-probe-port=0"]
  const child = spawn(
    process.execPath,
    [main, "speaker", ...args, `--kubeconfig=${file}`, `--debug-socket=${socket}`, "--exit-with-stdin"],
    { stdio: ["pipe", "ignore", "inherit"], env: childEnvironment },
  )

  return {
    server,
    addLayer2: () => put("metallb.io/v1beta1", "L2Advertisement", "all", { spec: {} }),
    end: async () => {
      const ended = new Promise((resolve) => child.once("close", resolve))
      child.stdin.end()
      await ended
      await server.close()
    },
  }
}

const troupe = async (...args: readonly string[]) =>
  promisify(execFile)(process.execPath, [main, ...args, "--socket", socket]).then(
    ({ stdout }) => ({ code: 0, out: stdout, error: "" }),
    (failed: { code: number; stdout: string; stderr: string }) => ({
      code: failed.code,
      out: failed.stdout,
      error: failed.stderr,
    }),
  )

/** Repeats a command until its output matches. A speaker on a busy machine may answer late, or without its sessions. */
async function troupeUntil(expected: RegExp, ...args: readonly string[]) {
  let last = { code: 0, out: "", error: "" }
  const matches = async () => {
    last = await troupe(...args)
    return expected.test(last.out + last.error)
  }
  await until(matches, () => `troupe ${args.join(" ")} prints ${expected}: ${last.out + last.error}`, boundMs)
  return last
}

/** Returns undefined if the speaker does not listen yet, or if the request has timed out in the speaker. */
async function readStatus() {
  const response = await get({ socketPath: socket }, "/debug/status").catch(() => undefined)
  return response?.status === 200 ? (JSON.parse(response.body) ?? undefined) : undefined
}

/** Series by name and labels. */
async function scraped(): Promise<ReadonlyMap<string, number>> {
  const { body } = await get({ socketPath: socket }, "/metrics")
  const lines = body.split("\n").filter((line) => line !== "" && !line.startsWith("#"))
  return new Map(lines.map((line) => [line.slice(0, line.lastIndexOf(" ")), Number(line.slice(line.lastIndexOf(" ")))]))
}

/** Whichever field of a real status is damaged, the status is either refused or can be shown. */
async function checkDamagedStatuses(t: ExecutionContext, real: unknown): Promise<void> {
  let reply = real
  const at = await serve(t, (response) => response.end(JSON.stringify(reply)))
  for (reply of [real, ...listDamaged(real)]) {
    const { answers } = await readSpeakerStatuses([{ name: "alpha", at }], () => ({ services: "all" }))
    if (reply === real) t.is(answers.length, 1)
    for (const { status } of answers) {
      for (const show of [checkStatuses, formatSpeakerTable, describeLayer2, collectLiveState]) show([status])
      for (const view of listSessionViews(status)) describeSession(view, 0)
      describeSpeaker(status)
    }
  }
}

requires(linux)(
  "a speaker's sessions appear in troupe status bgp and in every metric of MetalLB's native and FRR modes",
  async (t) => {
    t.timeout(2 * boundMs)
    const fake = await startFakePeer({ address, port: 1790, holdSeconds: 240 })
    const { server, addLayer2, end } = await setUp(fake)
    t.teardown(async () => {
      fake.close()
      await end()
    })
    const isSettled = async (wantedUps: number) => {
      const status = await readStatus()
      const sessions: { name: string; prefixesSent: number; ups: number; lastError?: string }[] = status?.sessions ?? []
      return (
        sessions.some(({ name, prefixesSent, ups }) => name === "router" && prefixesSent === 1 && ups === wantedUps) &&
        sessions.some(({ name, lastError }) => name === "refusing" && lastError !== undefined)
      )
    }
    await until(() => isSettled(1), "the route at the peer", boundMs)
    await eventually(t, async (t) =>
      t.regex((await get({ socketPath: socket }, "/readyz")).body, /^not ready: waiting .* routes: refusing\n$/),
    )
    // With this, an ordinary user's speaker is unready for its lack of NET_RAW.
    addLayer2()
    // Take the session down once with a Shutdown Communication, and let it recover.
    fake.connections[0]?.send(createCease(ceaseSubcode.administrativeShutdown, "back in a minute"))
    fake.connections[0]?.socket.end()
    await until(() => isSettled(2), "again", boundMs)

    const quoted = address.replaceAll(".", "\\.")
    const down = 'peer sent NOTIFICATION Cease/Administrative Shutdown ("back in a minute")'
    const all = await troupeUntil(/established/, "status", "bgp")
    t.is(all.code, 2, "a session is down")
    const [head = "", ...lines] = all.out.trim().replaceAll(/ +/g, " ").split("\n")
    t.is(head, "NODE PEER ADDRESS STATE SINCE LOST PREFIXES BFD HOLD TIME")
    t.regex(lines[0] ?? "", new RegExp(`^alpha refusing ${quoted}:9 \\S+ \\S+ - 0 of 1 - -$`))
    t.regex(lines[1] ?? "", new RegExp(`^alpha router ${quoted}:1790 established \\S+ 1x 1 of 1 - \\d+s \\(set .*\\)$`))
    t.regex(lines[3] ?? "", /^refusing on alpha: failed to connect to /)
    t.is(lines[4], `router on alpha (resolved): ${down}`)

    const one = await troupeUntil(/4 UPDATEs[^]*routes, IPv4/, "status", "bgp", "router", "--routes")
    t.is(one.code, 0, one.error)
    for (const expected of [
      /^router on alpha: established for \w+, since 20/,
      new RegExp(`transport +127\\.0\\.0\\.1:\\d+ to ${quoted}:1790\n +no authentication, no TTL security\n`),
      /AS numbers +local 64512, remote 64513\n/,
      /router id +192\.0\.2\.200\n/,
      /came up +2 times, lost once\n/,
      /last NOTIFICATION +received 20\S+: Cease\/Administrative Shutdown \("back in a minute"\) \(code 6, subcode 2\)\n/,
      /prefixes +1 wanted, 1 sent, 4 UPDATEs\n/,
      /timers +hold 240 s \(set in the BGPPeer\), KEEPALIVE every 80 s\n/,
      /families +IPv4 unicast\n/,
      /negotiated +4-octet AS yes, route refresh no, extended messages no, extended next hop no\n/,
      /graceful restart +disabled\n/,
      /offered +multiprotocol: IPv4 unicast\n +route refresh\n/,
      /received +multiprotocol: IPv4 unicast\n +multiprotocol: IPv6 unicast\n +4-octet AS numbers: AS 64513\n/,
      /BFD +disabled\n/,
      / +NOTIFICATION +0 +1\n/,
      /routes, IPv4 unicast by 127\.0\.0\.1\n +local preference 0, communities 65000:7\n +192\.0\.2\.10\/32\n/,
    ])
      t.regex(one.out, expected)

    const json = JSON.parse(
      (await troupeUntil(/"groups"/, "status", "bgp", "router", "--routes", "--output", "json")).out,
    )
    t.like(json[0], { node: "alpha", session: { name: "router", state: "established", ups: 2, downs: 1 } })
    t.deepEqual(json[0].routes.groups[0].sent, ["192.0.2.10/32"])
    const unknown = await troupeUntil(/No BGP session/, "status", "bgp", "other")
    t.is(unknown.code, 1)
    t.is(unknown.error, "troupe: No BGP session to peer other found on alpha.\n")
    t.regex((await troupe("status", "bgp", "--routes")).error, /--routes needs a peer/)

    await checkDamagedStatuses(t, await until(readStatus, "a status", boundMs))

    const status = await troupeUntil(/1 of 2 sessions established/, "status")
    t.regex(status.out, /\nalpha\n[^]*BGP +1 Services announced, 1 of 2 sessions established\n/)
    // For an ordinary user, the speaker's missing NET_RAW is a second problem.
    t.regex(
      status.out,
      /^(1 problem|2 problems(?=[^]*NET_RAW)) found:\n {2}The BGP session to refusing \([\d.]+\) is down on alpha, because connections to port 9 are refused\./,
    )
    t.is(status.code, 2)
    await troupeUntil(/\ndefault\/web +192\.0\.2\.10 +alpha +all +-\n/, "status", "layer2")

    const checkObjects = async (t: ExecutionContext) => {
      const objects = await withCluster({ kubeconfig: path.join(directory, "kubeconfig") }, (cluster) =>
        requireCollection(cluster, sessionStateCollection(namespace)),
      )
      const [refusing, router] = objects.map(parseSessionState).toSorted((a, b) => a.peer.localeCompare(b.peer))
      t.like(router, { node: "alpha", peer: "router", address, state: "established", bfd: undefined, lastError: down })
      t.like(refusing, { peer: "refusing", sinceMs: undefined, failure: { kind: "refused" } })
    }
    await eventually(t, checkObjects, boundMs)

    const sent = (kind: string) =>
      fake.connections.reduce((sum, { messages }) => sum + messages.filter((one) => one.kind === kind).length, 0)
    const labels = `{peer="${address}:1790",vrf="default"}`
    /** The counts that the peer has seen. No KEEPALIVE is in flight, because the next one is due after a minute. */
    const expected: Readonly<Record<string, () => number>> = {
      metallb_bgp_session_up: () => 1,
      metallb_bgp_updates_total: () => sent("update"),
      metallb_bgp_announced_prefixes_total: () => 1,
      metallb_bgp_pending_prefixes_total: () => 1,
      metallb_bgp_opens_sent: () => sent("open"),
      metallb_bgp_opens_received: () => 2,
      metallb_bgp_notifications_sent: () => 0,
      metallb_bgp_updates_total_received: () => 0,
      metallb_bgp_keepalives_sent: () => sent("keepalive"),
      // The fake peer sends one per connection.
      metallb_bgp_keepalives_received: () => 2,
      metallb_bgp_route_refresh_sent: () => 0,
      metallb_bgp_total_sent: () => fake.connections.reduce((sum, { messages }) => sum + messages.length, 0),
      metallb_bgp_total_received: () => 5,
      troupe_bgp_session_ups_total: () => 2,
      troupe_bgp_session_downs_total: () => 1,
      troupe_bgp_notifications_received_total: () => 1,
      troupe_bgp_route_refresh_received_total: () => 0,
    }

    const checkSeries = async (t: ExecutionContext) => {
      const all = await scraped()
      for (const [name, value] of Object.entries(expected)) t.is(all.get(`${name}${labels}`), value(), name)
      return all
    }
    let series = await eventually(t, checkSeries, boundMs)
    t.is(series.get(`metallb_bgp_session_up{peer="${address}:9",vrf="default"}`), 0)
    t.is(series.get(`metallb_bgp_pending_prefixes_total{peer="${address}:9",vrf="default"}`), 1)
    const named = [...series.keys()].filter((one) => one.includes(labels)).map((one) => one.replace(labels, ""))
    t.deepEqual(named.sort(), Object.keys(expected).sort(), "every series is checked")

    server.objects.delete("metallb.io/v1beta2", "BGPPeer", "refusing", namespace)
    await until(async () => {
      series = await scraped()
      return series.get(`metallb_bgp_session_up${labels}`) === 1 && !series.keys().some((one) => one.includes(':9"'))
    }, "only its series are gone")
  },
)
