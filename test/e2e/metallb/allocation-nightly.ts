// Takes the same steps under MetalLB's controller and under Troupe's, against a real kube-apiserver. Each row names one difference
// of docs/reference/compatibility.md, and fails if either side behaves otherwise.
import assert from "node:assert/strict"
import { spawn } from "node:child_process"
import path from "node:path"
import { setTimeout } from "node:timers/promises"
import type { JsonObject } from "../../../common/json.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { killAndWait } from "../../dev-cluster/process.ts"
import { metallb } from "../cluster/metallb-source.ts"
import { ScenarioCluster } from "../scenarios/cluster.ts"
import { timeoutMs } from "../scenarios/daemons.ts"
import { apps, dualStack, installNamespace, pool, service } from "../scenarios/objects.ts"
import { realServer } from "../scenarios/servers.ts"

const server = await realServer()
assert(typeof server !== "string", server as string)
const cluster = await ScenarioCluster.start(await server.start())
const { daemons, events, gets, ok, see } = cluster

/** Pools have their own watch, and MetalLB shows no sign that it has seen an edit which changes nothing. */
const seenMs = 3_000

async function setPools(...pools: readonly JsonObject[]): Promise<void> {
  await cluster.apply(...pools)
  await setTimeout(seenMs)
}

async function deletePool(name: string): Promise<void> {
  await ok(`delete ipaddresspool ${name} -n ${installNamespace}`)
  await setTimeout(seenMs)
}

const readAddress = async (name: string) => (await see(name)).addresses.join() || "pending"

/** Creates a Service, and returns what the controller decides. */
async function create(name: string, options: Parameters<typeof service>[1] = {}): Promise<string> {
  await cluster.apply(service(name, options))
  const isDecided = async () =>
    (await see(name)).addresses.length > 0 || (await events(name)).some((text) => text.includes("AllocationFailed"))
  await pollUntil(`waiting for a decision on ${name}`, timeoutMs, isDecided)
  return readAddress(name)
}

const range = ["192.0.2.1-192.0.2.3"]
const spare = pool("spare", ["203.0.113.1/32"])
const inPool = (name: string) => ({ metallbAnnotations: { "address-pool": name } })
const at = (address: string) => ({ metallbAnnotations: { loadBalancerIPs: address } })
const reserving = (reservations: string) => ({
  ...pool("lan", range),
  metadata: { name: "lan", namespace: installNamespace, annotations: { "troupe.dev/reservations": reservations } },
})

async function requestInVain(name: string, address: string): Promise<string> {
  await setPools(pool("lan", range))
  await create(name)
  await cluster.apply(service(name, at(address)))
  await setTimeout(seenMs)
  return readAddress(name)
}

interface Difference {
  readonly metallb: string
  readonly troupe: string
  run(name: string): Promise<string>
}

const differences: Readonly<Record<string, Difference>> = {
  "a pool is renamed": {
    metallb: "203.0.113.1",
    troupe: "192.0.2.1",
    async run(name) {
      await setPools(pool("lan", range), spare)
      await create(name, at("192.0.2.1"))
      await cluster.apply(service(name))
      await deletePool("lan")
      await setPools(pool("renamed", range))
      return readAddress(name)
    },
  },
  "a pool that a Service requests by name is renamed": {
    metallb: "pending",
    troupe: "192.0.2.1",
    async run(name) {
      await setPools(pool("lan", range), spare)
      await create(name, inPool("lan"))
      await deletePool("lan")
      await setPools(pool("renamed", range))
      return readAddress(name)
    },
  },
  "a range returns after its Service has moved": {
    metallb: "203.0.113.1",
    troupe: "192.0.2.1",
    async run(name) {
      await setPools(pool("lan", range))
      await create(name)
      await setPools(pool("lan", ["203.0.113.1/32"]))
      await gets(name, ["203.0.113.1"])
      await setPools(pool("lan", ["203.0.113.1/32", ...range]))
      return readAddress(name)
    },
  },
  "a Service requests a pool whose namespaceSelectors match nothing": {
    metallb: "192.0.2.1",
    troupe: "pending",
    async run(name) {
      await setPools(pool("lan", range, { serviceAllocation: { namespaceSelectors: [{ matchLabels: { a: "b" } }] } }))
      return create(name, inPool("lan"))
    },
  },
  "a new PreferDualStack Service requests one address": {
    metallb: "pending",
    troupe: "192.0.2.2",
    async run(name) {
      await setPools(pool("lan", [...range, "2001:db8::/126"]))
      return create(name, { ...dualStack("PreferDualStack"), ...at("192.0.2.2") })
    },
  },
  "a running Service requests a nearby address that is in no pool": {
    metallb: "pending",
    troupe: "192.0.2.1",
    run: (name) => requestInVain(name, "192.0.2.100"),
  },
  "a running Service requests an address of another network": {
    metallb: "pending",
    troupe: "pending",
    run: (name) => requestInVain(name, "10.0.0.1"),
  },
  "a Service is created after another has left its address": {
    metallb: "192.0.2.1",
    troupe: "192.0.2.2",
    async run(name) {
      await setPools(pool("lan", range))
      await create("first")
      await cluster.apply(service("first", at("192.0.2.3")))
      await gets("first", ["192.0.2.3"])
      return create(name)
    },
  },
  "a Service has a reservation": {
    metallb: "192.0.2.1",
    troupe: "192.0.2.3",
    async run(name) {
      await setPools(reserving(`${apps}/${name}=192.0.2.3`))
      return create(name)
    },
  },
  "a Service requests an address that is reserved for another": {
    metallb: "192.0.2.3",
    troupe: "pending",
    async run(name) {
      await setPools(reserving("dns/pihole=192.0.2.3"))
      return create(name, at("192.0.2.3"))
    },
  },
  "a Service is restored with its annotations": {
    metallb: "192.0.2.1",
    troupe: "192.0.2.2",
    async run(name) {
      await setPools(pool("lan", range))
      return create(name, { annotations: { "troupe.dev/last-addresses": `${apps}/${name} 192.0.2.2` } })
    },
  },
  "a pool begins with the API server's address": {
    metallb: "127.0.0.1",
    troupe: "127.0.0.2",
    async run(name) {
      await setPools(pool("lan", ["127.0.0.1-127.0.0.2"]))
      return create(name)
    },
  },
}

/** Each function starts a controller, and returns one that stops it. */
const controllers = {
  async metallb() {
    const flags = [`--namespace=${installNamespace}`, "--webhook-mode=disabled", "--disable-cert-rotation"]
    const env = { KUBECONFIG: cluster.server.kubeconfig, METALLB_POD_NAME: "controller" }
    const child = spawn(path.join(metallb.programs, "controller"), flags, { env, stdio: "ignore" })
    return () => killAndWait(child)
  },
  async troupe() {
    const daemon = await daemons.start("controller", "--webhook-mode=disabled", "--address-retention=7d")
    await daemons.ready(daemon)
    return async () => {
      await daemons.end(daemon)
      await ok(`delete configmap troupe-address-retention --ignore-not-found -n ${installNamespace}`)
    }
  },
}

try {
  await daemons.stopController()
  // MetalLB needs a Pod to own its status objects.
  await cluster.apply({
    apiVersion: "v1",
    kind: "Pod",
    metadata: { name: "controller", namespace: installNamespace },
    spec: { serviceAccountName: "controller", containers: [{ name: "controller", image: "unused" }] },
  })
  for (const [title, difference] of Object.entries(differences)) {
    for (const side of ["metallb", "troupe"] as const) {
      const stop = await controllers[side]()
      try {
        assert.equal(await difference.run("web"), difference[side], `${title}, under ${side}`)
      } finally {
        await stop()
      }
      await ok(`delete services --all -n ${apps}`)
      await ok(`delete ipaddresspools --all -n ${installNamespace}`)
    }
    console.log(`${title}: ${difference.metallb} under MetalLB ${metallb.version}, ${difference.troupe} under Troupe`)
  }
} finally {
  await cluster.end()
}
