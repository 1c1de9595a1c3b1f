import path from "node:path"
import { parseAllDocuments } from "yaml"
import { isObject, type JsonObject, asArray, getObjectAt, asString } from "../../../common/json.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { bundledTroupe } from "../../support/bundled/program.ts"
import type { Daemon } from "../../support/controller/daemon.ts"
import { buildJsonBomb, buildPoolReview, flood } from "../../support/kubernetes/hostile-reviews.ts"
import { apps, bfdProfile, bgpPeer, installNamespace, pool, service } from "./objects.ts"
import type { Scenario } from "./scenario.ts"
import { timeoutMs } from "./daemons.ts"
import { deployed, type ScenarioCluster } from "./cluster.ts"

const configuration =
  "/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations/metallb-webhook-configuration"
const definition = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions/bgppeers.metallb.io"

/** Points the webhooks at a local free port, because cluster IPs are not routed here. */
function reachable(documents: readonly JsonObject[], port: number): readonly JsonObject[] {
  return documents.map((document) => {
    if (document["kind"] === "Service")
      return { ...document, spec: { type: "ExternalName", externalName: "127.0.0.1" } }
    if (document["kind"] !== "ValidatingWebhookConfiguration") return document
    const webhooks = asArray(document["webhooks"]).map((webhook) => {
      const service = { ...getObjectAt(webhook, "clientConfig", "service"), port }
      return { ...getObjectAt(webhook), clientConfig: { service } }
    })
    return { ...document, webhooks }
  })
}

export async function startWebhooks(
  cluster: ScenarioCluster,
): Promise<{ readonly daemon: Daemon; readonly port: number; readonly end: () => Promise<void> }> {
  const { apply, read, request, ok } = cluster
  await cluster.daemons.stopController()
  const documents = parseAllDocuments(deployed("webhooks.yaml")).map((document) => getObjectAt(document.toJS()))
  const isSecret = ({ kind }: JsonObject) => kind === "Secret"

  // The manifests create the Secret, and the controller fills it.
  await apply(...documents.filter(isSecret))
  const daemon = await cluster.daemons.start("controller", "--webhook-port=0")
  cluster.daemons.adopt(daemon)
  await cluster.daemons.ready(daemon)
  const port = await pollUntil("waiting for the webhook port", timeoutMs, async () => {
    const line = daemon.lines().find(({ msg }) => msg === "webhooks enabled")
    return typeof line?.["port"] === "number" ? line["port"] : undefined
  })

  await apply(...reachable(documents, port).filter((document) => !isSecret(document)))
  await conversionPort(cluster, port)
  const trusted = async () => {
    const caOf = (config: unknown) => asString(getObjectAt(config)["caBundle"])
    const webhooks = asArray((await read(configuration))?.["webhooks"]).map((one) => getObjectAt(one, "clientConfig"))
    const conversion = getObjectAt(await read(definition), "spec", "conversion", "webhook", "clientConfig")
    return [...webhooks, conversion].every((config) => caOf(config) !== "")
  }
  await pollUntil("waiting for the CA in every webhook", timeoutMs, trusted)

  // The API server picks up the webhook configuration asynchronously, and admits everything until then.
  // With the version that has no CA yet, it fails every call.
  await pollUntil("waiting for the API server to call the webhook", timeoutMs, async () => {
    const { error } = await cluster.kubectl("apply --dry-run=server -f -", JSON.stringify(pool("probe", [])))
    return error.includes("denied the request")
  })

  return {
    daemon,
    port,
    end: async () => {
      await ok("delete validatingwebhookconfiguration metallb-webhook-configuration")
      await request({
        verb: "delete",
        path: `/api/v1/namespaces/${installNamespace}/services/metallb-webhook-service`,
        resource: "services",
      })
      await cluster.daemons.stopController()
    },
  }
}

const conversionPort = ({ request }: ScenarioCluster, port: number) =>
  request({
    verb: "patch",
    path: definition,
    resource: "customresourcedefinitions",
    contentType: "application/merge-patch+json",
    body: { spec: { conversion: { webhook: { clientConfig: { service: { port } } } } } },
  })

const peer = { myASN: 64_500, peerASN: 64_501, peerAddress: "192.0.2.254" }

export const webhookScenarios: readonly Scenario[] = [
  {
    name: "the API server calls the webhooks for validation and BGPPeer conversion",
    needs: "webhooks",
    async run(t, cluster) {
      const { apply, refused, ok, kubectl, read } = cluster
      const { end } = await startWebhooks(cluster)
      try {
        await apply(pool("p", ["192.0.2.0/24"]))
        t.regex(
          await refused(pool("q", ["192.0.2.128/25"])),
          /admission webhook "ipaddresspoolvalidationwebhook\.metallb\.io" denied the request: .*CIDR "192\.0\.2\.128\/25" in pool "q" overlaps with already defined CIDR "192\.0\.2\.0\/24"/,
        )
        t.regex(
          await refused({ ...pool("q", ["198.51.100.0/24"]), metadata: { name: "q", namespace: apps } }),
          /denied the request: resource must be created in metallb-system namespace/,
        )
        t.regex(
          await refused(bgpPeer("self", { ...peer, myASN: 0 })),
          /denied the request: .*parsing peer self missing local ASN/,
        )
        const warned = await kubectl("apply -f -", JSON.stringify(bgpPeer("new", { ...peer, disableMP: true })))
        t.is(warned.code, 0)
        t.regex(warned.error, /Warning: disable mp is deprecated and has no effect/)

        await apply(bfdProfile("fast"), bgpPeer("watched", { ...peer, peerAddress: "192.0.2.253", bfdProfile: "fast" }))
        const kept = await kubectl(["delete", "bfdprofile", "fast", "-n", installNamespace])
        t.regex(kept.error, /failed to delete BFDProfile fast, used by BGPPeer watched/)
        await ok(["delete", "bgppeer", "watched", "-n", installNamespace])
        await ok(["delete", "bfdprofile", "fast", "-n", installNamespace])

        // Written in one version, read in the other.
        const selector = { matchLabels: { a: "b" }, matchExpressions: [{ key: "k", operator: "In", values: ["v"] }] }
        const old = await kubectl(
          "apply -f -",
          JSON.stringify(bgpPeer("old", { ...peer, peerAddress: "192.0.2.252", nodeSelectors: [selector] }, "v1beta1")),
        )
        t.is(old.code, 0, old.error)
        t.regex(old.error, /Warning: v1beta1 is deprecated, please use v1beta2/)
        const at = (version: string, name: string) =>
          read(`/apis/metallb.io/${version}/namespaces/${installNamespace}/bgppeers/${name}`)
        t.like((await at("v1beta2", "old"))?.["spec"], {
          ...peer,
          peerAddress: "192.0.2.252",
          holdTime: "0s",
          nodeSelectors: [selector],
        })
        t.like((await at("v1beta1", "new"))?.["spec"], { ...peer, peerPort: 179, holdTime: "0s", keepaliveTime: "0s" })
        t.regex(await ok(["get", "bgppeers.v1beta1.metallb.io", "-n", installNamespace]), /new +192\.0\.2\.254 +64501/)
      } finally {
        await end()
      }
    },
  },
  {
    name: "the bundled controller assigns, reviews and stops while a stranger floods its webhooks",
    needs: "webhooks",
    async run(t, cluster) {
      const { apply, refused, gets, daemons, directory } = cluster
      daemons.build = await bundledTroupe(
        "troupe",
        path.resolve(import.meta.dirname, "../../.."),
        process.env["TROUPE_BUNDLE"] ?? `${directory}/bundle`,
      )
      const { daemon, port, end } = await startWebhooks(cluster).finally(() => (daemons.build = undefined))
      const attack = new AbortController()
      try {
        const bombs = [buildPoolReview(1_000), buildJsonBomb(2, "1"), buildJsonBomb(12, "{}")]
        const statuses = flood({ host: "127.0.0.1", port, localAddress: "127.0.0.2" }, bombs, attack.signal)
        await pollUntil("waiting for the first answer to the stranger", timeoutMs, async () => statuses.length > 0)
        // The API server gives each of these reviews ten seconds.
        await apply(pool("p", ["192.0.2.0/24"]), service("late"))
        await gets("late", ["192.0.2.0"])
        t.regex(await refused(pool("q", ["192.0.2.0/25"])), /overlaps with already defined CIDR/)
        daemon.child.kill("SIGTERM")
        t.is(await daemon.ended, 0)
      } finally {
        attack.abort()
        if (daemon.child.exitCode === null) daemon.child.kill("SIGKILL")
        await end()
      }
    },
  },
  {
    name: "webhook certificates are regenerated when their Secret is deleted, and the API server trusts the new ones",
    needs: "webhooks",
    async run(t, cluster) {
      const { ok, read, refused, apply } = cluster
      const { end } = await startWebhooks(cluster)
      try {
        const bundles = async () =>
          asArray((await read(configuration))?.["webhooks"])
            .filter(isObject)
            .map((webhook) => asString(getObjectAt(webhook, "clientConfig")["caBundle"]))
        const before = await bundles()
        await ok(["delete", "secret", "metallb-webhook-cert", "-n", installNamespace])
        await pollUntil("waiting for a new CA", timeoutMs, async () =>
          (await bundles()).every((ca) => ca !== "" && !before.includes(ca)),
        )
        const trusted = async () =>
          (await cluster.kubectl("apply -f -", JSON.stringify(pool("p", ["192.0.2.0/24"])))).code === 0
        await pollUntil("waiting for the API server to trust it", timeoutMs, trusted)
        t.regex(await refused(pool("q", ["192.0.2.0/25"])), /overlaps with already defined CIDR/)
        await apply(pool("q", ["198.51.100.0/24"]))
      } finally {
        await end()
      }
    },
  },
]
