// Causes the troubles of `docs/guides/troubleshooting.md` on a real cluster of two nodes that runs MetalLB.
import { buildLayer2Pool, buildService } from "../../../lab/objects.ts"
import type { Host } from "../../../lab/layout.ts"
import type { DevCluster } from "../../dev-cluster/cluster.ts"
import { runShellOnHost } from "../../dev-cluster/stacked.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import type { Backend, Trouble } from "../../support/metallb/answers.ts"
import { adapt, metallb, namespace } from "../cluster/metallb-source.ts"
import { createWaits, selectPods } from "./waits.ts"

/** Causes a trouble, waits until it has taken effect, calls `ask`, and ends the trouble. */
type Cause = (ask: () => Promise<unknown>) => Promise<unknown>
type Causes = Record<Trouble, Cause>
type Tools = ReturnType<typeof createTools>

const [web, routed, dualV6] = ["192.0.2.200", "198.51.100.1", "[2001:db8:1::200]"]

const greeter = `require("node:net").createServer((one) => one.on("error", () => {}).resume().end("SSH-2.0\\n")).listen(80)`

const buildResource = (kind: string, name: string, spec: object) => ({
  apiVersion: `metallb.io/${kind === "BGPPeer" ? "v1beta2" : "v1beta1"}`,
  kind,
  metadata: { name, namespace },
  spec,
})

const buildRoutedPool = (name: string, range: string) => [
  buildResource("IPAddressPool", name, { addresses: [range], autoAssign: false }),
  buildResource("BGPAdvertisement", name, { ipAddressPools: [name] }),
]

/** The DaemonSet that the ServiceLB of k3s would create for `web`. It selects no node. */
const serviceLb = {
  apiVersion: "apps/v1",
  kind: "DaemonSet",
  metadata: {
    name: "svclb-web",
    namespace: "kube-system",
    labels: { "svccontroller.k3s.cattle.io/svcname": "web", "svccontroller.k3s.cattle.io/svcnamespace": "default" },
  },
  spec: {
    selector: { matchLabels: { app: "svclb" } },
    template: {
      metadata: { labels: { app: "svclb" } },
      spec: { nodeSelector: { no: "node" }, containers: [{ name: "lb", image: "klipper-lb" }] },
    },
  },
}

/** All BGP backends accept this. */
export const configuration = adapt([
  ...buildLayer2Pool("segment", [`${web}-192.0.2.201`, "2001:db8:1::200/128"]),
  ...buildRoutedPool("routed", `${routed}/32`),
  buildResource("BGPPeer", "router", { myASN: 64512, peerASN: 64513, peerAddress: "192.0.2.1" }),
])

export function defineTroubles(cluster: DevCluster, backend: Backend) {
  const tools = createTools(cluster, backend)
  const causes: Causes = {
    ...defineHarmless(tools),
    ...defineClusterFaults(tools),
    ...defineNetworkFaults(tools),
    ...defineResourceFaults(tools),
  }

  async function waitForAll() {
    for (const host of [web, routed, dualV6]) await tools.waitForClient(host, true)
    await tools.waitForSessions(2)
  }
  return { causes, waitForAll }
}

const onAll = (hosts: readonly Host[], script: string) => Promise.all(hosts.map((host) => runShellOnHost(host, script)))

/** Returns the waits, and the usual ways to cause a trouble. */
function createTools(cluster: DevCluster, backend: Backend) {
  const waits = createWaits(cluster, backend)
  const { system, forget, waitForClient } = waits
  const patch = (object: string, spec: object) =>
    (object.startsWith("service/") ? (...args: string[]) => cluster.kubectl(args) : system)(
      "patch",
      object,
      "--type=merge",
      `--patch=${JSON.stringify({ spec })}`,
    )
  const asIs: Cause = (ask) => forget().then(ask)

  /** A trouble that takes `host` down, unless `isUp`. */
  const during =
    (host: string, start: () => Promise<unknown>, end: () => Promise<unknown>, isUp = false): Cause =>
    async (ask) => {
      await start()
      if (!isUp) await waitForClient(host, false)
      await forget()
      await ask()
      await end()
      await waitForClient(host, true)
    }

  const dropping = (host: string, hosts: readonly Host[], family: string, rule: string, isUp = false) =>
    during(
      host,
      () =>
        onAll(
          hosts,
          `nft 'table ${family} trouble { chain c { type filter hook forward priority 0; ${rule} drop; }; }'`,
        ),
      () => onAll(hosts, `nft delete table ${family} trouble`),
      isUp,
    )

  /** A trouble of the Service `new`, which takes its address from the pool `extra` if there are `resources`. */
  const withService =
    (resources: readonly object[], wait: () => Promise<unknown>, spec = {}): Cause =>
    async (ask) => {
      const service = buildService("new", resources.length > 0 ? "extra" : undefined)
      const objects = adapt([...resources, { ...service, spec: { ...(service["spec"] as object), ...spec } }])
      for (const object of objects) await cluster.apply([object])
      await wait()
      await forget()
      await ask()
      for (const object of objects.toReversed())
        await cluster.kubectl(["delete", "--filename=-"], { input: JSON.stringify(object) })
      await cluster.kubectl(["delete", "events", "--field-selector=involvedObject.name=new"])
    }

  return { ...waits, cluster, patch, asIs, during, dropping, withService }
}

/** States in which the client is served. */
function defineHarmless(tools: Tools) {
  const { cluster, system, isServed, waitForClient, during, withService, asIs } = tools
  const taint = "troupe.dev/drain:PreferNoSchedule"

  return {
    healthy: asIs,
    "healthy-cached": (ask) => isServed(web).then(ask),
    "healthy-dual-stack": asIs,
    "healthy-bgp": asIs,
    "healthy-tainted": during(
      web,
      () => system("taint", "nodes", "--all", taint),
      () => system("taint", "nodes", "--all", `${taint}-`),
      true,
    ),
    "healthy-greeter": withService(
      [...buildLayer2Pool("extra", ["192.0.2.213/32"]), buildDemoDeployment(2, { name: "ssh", server: greeter })],
      () => cluster.kubectl(["rollout", "status", "deployment/ssh"]).then(() => waitForClient("192.0.2.213", true)),
      { selector: { app: "ssh" } },
    ),
    servicelb: during(
      web,
      () => cluster.apply([serviceLb]),
      () => cluster.kubectl(["delete", "--namespace=kube-system", "daemonset/svclb-web"]),
      true,
    ),
  } satisfies Partial<Causes>
}

/** Troubles with the nodes, the Service or the controller. */
function defineClusterFaults(tools: Tools) {
  const { system, forget, waitForEvent, patch, during, withService } = tools
  const label = "node.kubernetes.io/exclude-from-external-load-balancers"
  const setPort = (name: string, targetPort: number) =>
    patch(`service/${name}`, { ports: [{ name: "http", port: 80, targetPort }] })

  return {
    cordoned: during(
      web,
      () => system("cordon", "node-1", "node-2"),
      () => system("uncordon", "node-1", "node-2"),
    ),
    "pool-full": withService([], () => waitForEvent("new", "AllocationFailed")),
    "no-advertisement": during(
      web,
      () => patch("l2advertisement/segment", { ipAddressPools: ["other"] }),
      () => patch("l2advertisement/segment", { ipAddressPools: ["segment"] }),
    ),
    "exclude-label": during(
      web,
      () => system("label", "nodes", "--all", `${label}=`),
      () => system("label", "nodes", "--all", `${label}-`),
    ),
    "no-endpoints": during(
      web,
      () => patch("service/web", { selector: { app: "none" } }),
      () => patch("service/web", { selector: { app: "hello" } }),
    ),
    "wrong-port": during(
      web,
      () => setPort("web", 81),
      () => setPort("web", 80),
    ),
    "wrong-port-bgp": during(
      routed,
      () => setPort("routed", 81),
      () => setPort("routed", 80),
    ),
    "source-ranges": during(
      web,
      () => patch("service/web", { loadBalancerSourceRanges: ["203.0.113.0/24"] }),
      () => patch("service/web", { loadBalancerSourceRanges: null }),
    ),
    async "no-controller"(ask) {
      await system("scale", `deployment/${metallb.isOld ? "lb-metallb-" : ""}controller`, "--replicas=0")
      await system("wait", "--for=delete", "pods", selectPods("controller"))
      await withService([], forget)(ask)
    },
  } satisfies Partial<Causes>
}

/** Packets that are lost, or answered by the wrong host. */
function defineNetworkFaults(tools: Tools) {
  const { cluster, forget, waitForText, waitForMetrics, waitForQuiet, during, dropping } = tools
  const { router, nodes } = cluster.layout
  const borrowing = (host: Host | undefined, isUp: boolean) => {
    const run = (verb: string) => () => onAll(host ? [host] : [], `ip address ${verb} ${web}/32 dev eth0`)
    return during(web, () => waitForQuiet(web).then(run("add")), run("delete"), isUp)
  }

  return {
    "arp-blocked": dropping(web, [cluster.layout.switch], "bridge", `arp daddr ip ${web}`),
    "ndp-blocked": dropping(dualV6, [cluster.layout.switch], "bridge", "ip6 daddr ff02::1:ff00:200"),
    "node-drops": dropping(web, nodes, "inet", `ct original ip daddr ${web}`),
    "replies-lost": dropping(web, [cluster.layout.switch], "bridge", `ip saddr ${web}`),
    "one-pod-fails": dropping(web, nodes.slice(0, 1), "inet", "ip daddr 10.244.1.0/24 tcp dport 80", true),
    // A kernel answers before a speaker does.
    "other-host": borrowing(router, false),
    "other-node": borrowing(nodes[0], true),
    "router-drops": dropping(routed, [router], "inet", `ip daddr ${routed}`),
    async "gossip-blocked"(ask) {
      const rule = "meta l4proto { tcp, udp } th dport 7946"
      const askLater = () =>
        (metallb.isOld
          ? waitForMetrics(/"layer2",service="default\/web"/)
          : waitForText(/node-1/, "servicel2statuses", "-A", "-lmetallb.io/service-name=web")
        )
          .then(forget)
          .then(ask)
      await dropping(web, [cluster.layout.switch], "bridge", rule, true)(askLater)
    },
  } satisfies Partial<Causes>
}

/** Mistakes in MetalLB's resources. */
function defineResourceFaults(tools: Tools) {
  const { waitForText, waitForSessions, waitForMetrics, waitForEvent, patch, during, withService, asIs } = tools
  const announced = () => waitForEvent("new", "nodeAssigned")
  const setInterfaces = (interfaces: readonly string[] | null) => patch("l2advertisement/segment", { interfaces })

  return {
    "old-interface": during(
      web,
      () => setInterfaces(["eth7"]).then(() => waitForEvent("web", "announceFailed")),
      () => setInterfaces(null),
      true,
    ),
    "mended-interface": during(
      web,
      () => setInterfaces(["eth0"]).then(() => waitForText(/eth0.*eth0/s, "servicel2statuses", "-A", "-ojson")),
      () => setInterfaces(null),
      true,
    ),
    "wrong-interface": withService(
      [
        buildResource("IPAddressPool", "extra", { addresses: ["192.0.2.210/32"] }),
        buildResource("L2Advertisement", "extra", { ipAddressPools: ["extra"], interfaces: ["eth7"] }),
      ],
      () => waitForEvent("new", "announceFailed"),
    ),
    "pool-outside-subnet": withService(buildLayer2Pool("extra", ["198.51.100.99/32"]), announced),
    "bgp-pool-in-subnet": withService(buildRoutedPool("extra", "192.0.2.211/32"), announced),
    "bgp-lacks-ipv6": withService(buildRoutedPool("extra", "2001:db8:2::1/128"), announced, { ipFamilies: ["IPv6"] }),
    // The webhook admits a peer whose Secret is missing.
    "invalid-configuration": withService(
      [
        buildResource("BGPPeer", "extra", {
          myASN: 64512,
          peerASN: 1,
          peerAddress: "192.0.2.2",
          passwordSecret: { name: "absent" },
        }),
        ...buildLayer2Pool("extra", ["192.0.2.212/32"]),
      ],
      () =>
        waitForEvent("new", "IPAllocated").then(() =>
          metallb.isOld ? waitForMetrics(/stale_bool 1/) : waitForText(/Invalid/, "configurationstates", "-A"),
        ),
    ),
    "bgp-down": during(
      routed,
      () => patch("bgppeer/router", { peerASN: 64999 }).then(() => waitForSessions(0)),
      () => patch("bgppeer/router", { peerASN: 64513 }),
    ),
    "bgp-mended": asIs,
  } satisfies Partial<Causes>
}
