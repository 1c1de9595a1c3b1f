import { chmodSync } from "node:fs"
import net from "node:net"
import path from "node:path"
import type { ExecutionContext } from "ava"
import { type JsonObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import { pollUntil } from "../../../lab/wait.ts"
import type { Daemon } from "../../support/controller/daemon.ts"
import { Wire } from "../../support/io/namespaces.ts"
import { apps, bgpAdvertisement, bgpPeer, installNamespace, layer2Advertisement, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import { timeoutMs } from "./daemons.ts"
import type { ScenarioCluster } from "./cluster.ts"

const nodeName = "troupe-node-1"
const node: JsonObject = { apiVersion: "v1", kind: "Node", metadata: { name: nodeName, labels: { zone: "a" } } }
const pod = (name: string): JsonObject => ({
  apiVersion: "v1",
  kind: "Pod",
  metadata: { name, namespace: installNamespace, labels: { component: "speaker" } },
  spec: {
    nodeName,
    serviceAccountName: "speaker",
    automountServiceAccountToken: false,
    containers: [{ name: "speaker", image: "troupe" }],
  },
})
const endpoints = (name: string): JsonObject => ({
  apiVersion: "discovery.k8s.io/v1",
  kind: "EndpointSlice",
  metadata: { name: `${name}-1`, namespace: apps, labels: { "kubernetes.io/service-name": name } },
  addressType: "IPv4",
  ports: [{ name: "p80", port: 80, protocol: "TCP" }],
  endpoints: [{ addresses: ["192.0.2.2"], nodeName, conditions: { ready: true } }],
})

/** Relays the API server from the host's loopback to that of a network namespace. */
async function relayInto(
  wire: Wire,
  { directory, apiServer }: ScenarioCluster,
): Promise<{ url: string; stop: () => void }> {
  const socket = path.join(directory, "api.sock")
  const { hostname, port, protocol } = new URL(apiServer)
  const relay = net.createServer((client) => {
    const api = net.connect(Number(port), hostname)
    client.pipe(api).pipe(client)
    client.on("error", () => api.destroy())
    api.on("error", () => client.destroy())
  })
  await new Promise<void>((resolve) => relay.listen(socket, resolve))
  chmodSync(socket, 0o600)
  const agent = new URL("../../../lab/node-agent.ts", import.meta.url)
  wire.start(agent, "--name", nodeName, "--api-socket", socket, "--api-port", "6443")
  return { url: `${protocol}//127.0.0.1:6443`, stop: () => void relay.close() }
}

interface SpeakerHost {
  readonly wire: Wire
  /** Starts the speaker of a Pod. */
  readonly start: (pod: string, ...flags: readonly string[]) => Promise<Daemon>
}

/** Creates a node with these Pods in its own network namespace. It is removed after the scenario. */
async function speakerHost(
  t: ExecutionContext,
  cluster: ScenarioCluster,
  ...pods: readonly string[]
): Promise<SpeakerHost> {
  const wire = new Wire("scenario")
  wire.up()
  const relay = await relayInto(wire, cluster)
  t.teardown(async () => {
    await wire.down()
    relay.stop()
    await cluster.ok(["delete", "pod", ...pods, "-n", installNamespace, "--wait=false", "--grace-period=0", "--force"])
    await cluster.ok(["delete", "node", nodeName])
  })
  await cluster.apply(node, ...pods.map(pod))
  return {
    wire,
    start: async (name, ...flags) =>
      cluster.daemons.startInside(
        wire.host,
        "speaker",
        `--kubeconfig=${await cluster.kubeconfigOf("speaker", relay.url)}`,
        `--node-name=${nodeName}`,
        `--pod-name=${name}`,
        "--boot-window-seconds=0",
        ...flags,
      ),
  }
}

export const speakerScenarios: readonly Scenario[] = [
  {
    name: "with its own role, a speaker announces assigned addresses and reports them",
    needs: "wire",
    async run(t, cluster) {
      const { apply, gets, read, event, ok, custom } = cluster
      const { wire, start } = await speakerHost(t, cluster, "speaker-1")
      const speaker = await start("speaker-1")
      await apply(pool("p", ["192.0.2.100/30"]), layer2Advertisement("all"), service("web"), endpoints("web"))
      const { addresses } = await gets("web", ["192.0.2.100"])
      const [address = ""] = addresses
      const answered = async () =>
        (await wire.clientTries("arping", "-c", "1", "-w", "1", "-I", "eth0", address)).includes(Wire.hostMac)
      await pollUntil("waiting for an ARP answer", timeoutMs, answered)
      await event("web", `Normal nodeAssigned: announcing from node "${nodeName}" with protocol "layer2"`)
      const statuses = async () =>
        asArray(
          (await read(`/apis/metallb.io/v1beta1/namespaces/${installNamespace}/servicel2statuses`))?.["items"],
        ).map((one) => ({
          status: getObjectAt(one, "status"),
          owners: asArray(getObjectAt(one, "metadata")["ownerReferences"]).map((owner) => getObjectAt(owner)["name"]),
        }))
      const [reported] = await pollUntil("waiting for a ServiceL2Status", timeoutMs, async () => {
        const now = await statuses()
        return now.some(({ status }) => status["node"] !== undefined) && now
      })
      t.like(reported?.status, { node: nodeName, serviceName: "web", serviceNamespace: apps })
      t.deepEqual(reported?.owners, ["speaker-1"])
      t.regex(
        await ok(["get", "servicel2statuses", "-n", installNamespace]),
        new RegExp(`l2-\\S+ +${nodeName} +web +${apps}`),
      )

      // The speaker reports this configuration error, because only speakers read peers and their Secrets.
      const peer = { myASN: 64_500, peerASN: 64_501, peerAddress: "192.0.2.1" }
      await apply(bgpPeer("locked", { ...peer, passwordSecret: { name: "key" } }))
      const result = (wanted: string) =>
        pollUntil(`waiting for the speaker's configuration to be ${wanted}`, timeoutMs, async () => {
          const status = getObjectAt(await custom("configurationstates", `speaker-${nodeName}`), "status")
          return status["result"] === wanted && status
        })
      t.regex(
        asString((await result("Invalid"))["errorSummary"]),
        /secret ref not found for peer config "metallb-system"\/"locked"/,
      )
      const password = Buffer.from("secret").toString("base64")
      await apply({
        apiVersion: "v1",
        kind: "Secret",
        type: "kubernetes.io/basic-auth",
        metadata: { name: "key", namespace: installNamespace },
        data: { password },
      })
      await result("Valid")
      t.true(await answered())

      await ok(["delete", "service", "web", "-n", apps])
      await pollUntil("waiting for no ServiceL2Status", timeoutMs, async () => (await statuses()).length === 0)
      t.false(await answered())
      t.deepEqual(cluster.daemons.forbidden(), [])
      await ok(["delete", "secret", "key", "-n", installNamespace])
      await cluster.daemons.end(speaker)
    },
  },
  {
    name: "a speaker's role is enough for BGP, for an encrypted ring, for /metrics, and for a Pod that replaces another",
    needs: "wire",
    async run(t, cluster) {
      const { apply, read, ok } = cluster
      const { wire, start } = await speakerHost(t, cluster, "speaker-1", "speaker-2")
      const secretkey = Buffer.alloc(16, "key").toString("base64")
      const metadata = { name: "memberlist", namespace: installNamespace }
      await apply({ apiVersion: "v1", kind: "Secret", metadata, data: { secretkey } })
      // No kubelet has mounted the Secret: the speaker reads it from the API server.
      const ring = ["--ml-bindaddr=127.0.0.1", "--ml-labels=component=speaker", "--ml-secret-key-path=/not-mounted"]
      const first = await start("speaker-1", ...ring, `--port=${metricsPort}`)
      await apply(
        pool("p", ["192.0.2.100/30"]),
        layer2Advertisement("all"),
        bgpAdvertisement("all"),
        bgpPeer("router", { myASN: 64_500, peerASN: 64_501, peerAddress: "192.0.2.1" }),
        service("web"),
        endpoints("web"),
      )

      /** Returns the Pods that own the objects, or undefined while one of the three kinds has no object. */
      const owners = async () => {
        const kinds = ["metallb.io/v1beta1/servicel2statuses", "metallb.io/v1beta1/servicebgpstatuses", sessionStates]
        const lists = await Promise.all(kinds.map((kind) => objectsOf(cluster, kind)))
        if (lists.some((list) => list.length === 0)) return undefined
        return [...new Set(lists.flat().map(ownersOf))].join()
      }
      await pollUntil(
        "waiting for the status objects of speaker-1",
        timeoutMs,
        async () => (await owners()) === "speaker-1",
      )

      // Remove the owner reference.
      const [status] = await objectsOf(cluster, "metallb.io/v1beta1/servicel2statuses")
      const name = asString(getObjectAt(status, "metadata")["name"])
      const patch = JSON.stringify({ metadata: { ownerReferences: null } })
      await ok(["patch", "servicel2status", name, "-n", installNamespace, "--type=merge", "-p", patch])
      await pollUntil("waiting for the owner", timeoutMs, async () => (await owners()) === "speaker-1")

      const header = `Authorization: Bearer ${await cluster.tokenOf("speaker")}`
      const url = `https://127.0.0.1:${metricsPort}/metrics`
      const curl = ["curl", "--silent", "--insecure", "--write-out", "%{http_code}", "--output", "/dev/null"]
      const expected = cluster.server.users ? "403" : "200"
      await pollUntil("waiting for an answer about metrics", timeoutMs, async () => {
        return (await wire.onHost(...curl, "--header", header, url).catch(() => undefined)) === expected
      })

      // The same Event a second time raises the count of the first.
      await ok(["delete", "l2advertisement", "all", "-n", installNamespace])
      await pollUntil("waiting for no ServiceL2Status", timeoutMs, async () => (await owners()) === undefined)
      await apply(layer2Advertisement("all"))
      await pollUntil("waiting for an Event that counts two", timeoutMs, async () => {
        const events = asArray((await read(`/api/v1/namespaces/${apps}/events`))?.["items"]).map((one) =>
          getObjectAt(one),
        )
        return events.some(({ reason, count }) => reason === "nodeAssigned" && count === 2)
      })

      await cluster.daemons.end(first, "SIGKILL")
      const second = await start("speaker-2", ...ring)
      await pollUntil(
        "waiting for all objects to be speaker-2's",
        timeoutMs,
        async () => (await owners()) === "speaker-2",
      )

      await ok(["delete", "bgppeer", "router", "-n", installNamespace])
      await pollUntil(
        "waiting for no BGPSessionState",
        timeoutMs,
        async () => (await objectsOf(cluster, sessionStates)).length === 0,
      )
      t.deepEqual(cluster.daemons.forbidden(), [])
      await cluster.daemons.end(second)
      await ok(["delete", "secret", "memberlist", "-n", installNamespace])
    },
  },
  {
    name: "after a restore of etcd, the speaker and the controller follow the restored Services",
    needs: "etcd",
    async run(t, cluster) {
      const { apply, gets, ok } = cluster
      const { wire, start } = await speakerHost(t, cluster, "speaker-1")
      const speaker = await start("speaker-1")
      const isAnswered = async (address: string) =>
        (await wire.clientTries("arping", "-c", "1", "-w", "1", "-I", "eth0", address)).includes(Wire.hostMac)
      const answersOnly = (address: string, other: string) =>
        pollUntil(`waiting for ARP replies for ${address} and none for ${other}`, timeoutMs, async () => {
          return (await isAnswered(address)) && !(await isAnswered(other))
        })

      // The controller remembers the addresses that answered its probes in an earlier scenario, so this one uses others.
      const [first, second] = ["192.0.2.120", "192.0.2.121"]
      await apply(pool("p", [`${first}/31`]), layer2Advertisement("all"), service("old"), endpoints("old"))
      await gets("old", [first])
      await answersOnly(first, second)

      // Two Services swap their addresses after the snapshot.
      const [x, y, spare] = ["198.51.100.0", "198.51.100.1", "198.51.100.2"]
      const move = async (
        name: string,
        to: string,
        metallbAnnotations: Record<string, string> = { loadBalancerIPs: to },
      ) => {
        await apply(service(name, { metallbAnnotations }))
        await gets(name, [to])
      }
      await apply(pool("swap", [`${x}/30`], { autoAssign: false }))
      await move("a", x, { "address-pool": "swap" })
      await move("b", y, { "address-pool": "swap" })

      const restore = cluster.server.snapshot?.()
      await move("a", spare)
      await move("b", x)
      await move("a", y)

      await apply(service("new"), endpoints("new"))
      await gets("new", [second])
      await ok(["delete", "service", "old", "-n", apps])
      await answersOnly(second, first)

      await restore?.()
      await answersOnly(first, second)
      // The controller must know that the first address is in use again, and that the second is free.
      await apply(service("later"), endpoints("later"))
      await gets("later", [second])
      await pollUntil("waiting for an ARP reply", timeoutMs, () => isAnswered(second))
      t.deepEqual((await cluster.see("old")).addresses, [first])
      t.deepEqual([(await cluster.see("a")).addresses, (await cluster.see("b")).addresses], [[x], [y]])
      // A starting API server forbids everything until it has loaded the roles, so these logs would fail the check of the permissions.
      await cluster.daemons.end(speaker)
      await cluster.daemons.stopController()
    },
  },
]

const sessionStates = "troupe.dev/v1beta1/bgpsessionstates"
const ownersOf = (object: JsonObject): string =>
  asArray(getObjectAt(object, "metadata")["ownerReferences"])
    .map((owner) => asString(getObjectAt(owner)["name"]))
    .join()
/** The scenario's network namespace has no other listener. */
const metricsPort = 9120

async function objectsOf({ read }: ScenarioCluster, kind: string): Promise<readonly JsonObject[]> {
  const [group, version, plural] = kind.split("/")
  const list = await read(`/apis/${group}/${version}/namespaces/${installNamespace}/${plural}`)
  return asArray(list?.["items"]).map((one) => getObjectAt(one))
}
