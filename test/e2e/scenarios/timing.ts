import { randomInt } from "node:crypto"
import { once } from "node:events"
import { type AddressInfo, createServer, type Socket } from "node:net"
import path from "node:path"
import { retentionConfigMap } from "../../../config/address-records.ts"
import { loadApiClient } from "../../../kubernetes/client/connection/load.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { isNightly } from "../../support/requires.ts"
import { startFaultyProxy } from "../address-faults/proxy.ts"
import { timeoutMs } from "./daemons.ts"
import { installNamespace, pool, service, team } from "./objects.ts"
import type { Scenario } from "./scenario.ts"

const withSlowWrites = (writeMs: number, lease: string): Scenario => ({
  name: `a Service gets its address if each write takes ${writeMs} ms, with a lease of ${lease}`,
  needs: "webhooks",
  async run(t, cluster) {
    const { apply, gets, read, ok, daemons } = cluster
    const client = await loadApiClient({ kubeconfig: await cluster.kubeconfigOf("controller") })
    if (!client.ok) throw new Error(client.error)
    const kubeconfig = path.join(cluster.directory, "slow.kubeconfig")
    const proxy = await startFaultyProxy(client.value, randomInt, kubeconfig)
    t.teardown(async () => {
      proxy.close()
      await client.value.close()
    })

    Object.assign(proxy.state, { isFaulty: false, writeMs })
    await daemons.stopController()
    await apply(pool("p", ["192.0.2.0/30"]), service("slow"))
    const flags = [`--kubeconfig=${kubeconfig}`, `--leader-elect-lease-duration=${lease}`, "--address-retention=1h"]
    const controller = await daemons.start("controller", "--webhook-mode=disabled", ...flags)

    await gets("slow", ["192.0.2.0"])
    const records = `/api/v1/namespaces/${installNamespace}/configmaps/${retentionConfigMap}`
    await pollUntil("waiting for the saved address", timeoutMs, async () =>
      JSON.stringify((await read(records)) ?? {}).includes("/slow"),
    )
    const complaints = controller.lines().filter(({ msg }) => /leadership lost|cannot (save|void)/.test(String(msg)))
    t.deepEqual(complaints, [])

    proxy.state.writeMs = 0
    await daemons.end(controller)
    await ok(["delete", "configmap", retentionConfigMap, "-n", installNamespace])
  },
})

export const timingScenarios: readonly Scenario[] = [
  {
    name: "a Service that is created together with its labeled namespace gets that namespace's pool",
    needs: "disposable",
    async run(t, { apply, gets, request, waitForCondition }) {
      const labels = { team: "blue" }
      const serviceAllocation = { namespaceSelectors: [{ matchLabels: labels }] }
      await apply(
        pool("private", ["10.1.0.0/24"], { serviceAllocation }),
        pool("open", ["192.0.2.0/27"]),
        service("web"),
      )
      await gets("web", ["192.0.2.0"])

      const create = (at: string, body: unknown) => request({ verb: "create", path: at, resource: "test", body })
      const remove = async (at: string) => void (await request({ verb: "delete", path: at, resource: "test" }))
      for (let i = 0; i < 10; i++) {
        const namespace = `troupe-new-${i}`
        const at = `/api/v1/namespaces/${namespace}`
        await create("/api/v1/namespaces", {
          apiVersion: "v1",
          kind: "Namespace",
          metadata: { name: namespace, labels },
        })
        await create(`${at}/services`, service("web", { namespace }))
        t.teardown(async () => {
          await remove(`${at}/services/web`)
          // No controller finishes the deletion of a namespace here, so it only loses its label.
          await request({
            verb: "patch",
            path: at,
            resource: "test",
            contentType: "application/merge-patch+json",
            body: { metadata: { labels: { team: null } } },
          })
        })
        t.deepEqual((await waitForCondition("web", /^True/, namespace)).addresses, [`10.1.0.${i}`])
      }
    },
  },
  // Each renewal is answered after its deadline.
  withSlowWrites(700, "1s"),
  ...(isNightly ? [withSlowWrites(5_500, "15s")] : []),
  {
    name: "a webhook that hangs for one pending Service does not stop a new leader",
    needs: "webhooks",
    async run(t, { apply, gets, waitForFailure, request, ok, daemons }) {
      const calls: Socket[] = []
      const webhook = createServer((socket) => calls.push(socket.on("error", () => undefined))).listen(0, "127.0.0.1")
      await once(webhook, "listening")
      t.teardown(async () => {
        await ok("delete validatingwebhookconfiguration policy --ignore-not-found")
        for (const socket of calls) socket.destroy()
        webhook.close()
      })

      await apply(
        pool("p", ["192.0.2.0/30"]),
        service("pending", { namespace: team, metallbAnnotations: { "address-pool": "missing" } }),
      )
      await waitForFailure("pending", /missing/, team)

      await daemons.stopController()
      await apply(service("bystander"), {
        apiVersion: "admissionregistration.k8s.io/v1",
        kind: "ValidatingWebhookConfiguration",
        metadata: { name: "policy" },
        webhooks: [
          {
            name: "policy.example.com",
            clientConfig: { url: `https://127.0.0.1:${(webhook.address() as AddressInfo).port}/` },
            timeoutSeconds: 30,
            sideEffects: "None",
            admissionReviewVersions: ["v1"],
            namespaceSelector: { matchLabels: { team: "blue" } },
            rules: [{ apiGroups: [""], apiVersions: ["v1"], operations: ["UPDATE"], resources: ["services/status"] }],
          },
        ],
      })

      await pollUntil("waiting for the webhook to be in force", timeoutMs, async () => {
        const at = `/api/v1/namespaces/${team}/services/pending/status`
        const patch = { contentType: "application/merge-patch+json", body: {}, timeoutMs: 500 }
        await request({ verb: "patch", path: at, resource: "test", ...patch }).catch(() => undefined)
        return calls.length > 0
      })

      const controller = await daemons.startController()
      await gets("bystander", ["192.0.2.0"])
      const skipped = controller.lines().filter(({ msg }) => String(msg).includes("cannot void"))
      t.deepEqual(
        skipped.map((line) => line["service"]),
        [`${team}/pending`],
      )
    },
  },
]
