import test from "ava"
import { ensureMemberlistSecret } from "../../../../kubernetes/client/writers/memberlist-secret.ts"
import { getObjectAt, asString } from "../../../../common/json.ts"
import { embeddedCluster, ours } from "../../../support/kubernetes/client/embedded-cluster.ts"

const wanted = { namespace: ours, name: "memberlist", deployment: "controller" }
const deployment = {
  apiVersion: "apps/v1",
  kind: "Deployment",
  metadata: { name: "controller", namespace: ours },
  spec: {
    selector: { matchLabels: { app: "troupe" } },
    template: {
      metadata: { labels: { app: "troupe" } },
      spec: { containers: [{ name: "controller", image: "troupe" }] },
    },
  },
}

test("the Secret is created once, owned by the Deployment and never changed, even with two controllers", async (t) => {
  const { server, time, client } = await embeddedCluster(t)
  const { cluster } = await client()
  const { uid } = server.objects.create(deployment).metadata
  const both = await Promise.all([
    ensureMemberlistSecret(cluster, wanted, time),
    ensureMemberlistSecret(cluster, wanted, time),
  ])
  t.true(both.every((result) => result.ok))
  t.is(both.filter((result) => result.ok && result.value === "created").length, 1)
  const found = () => server.objects.get("v1", "Secret", "memberlist", ours)
  const key = () => Buffer.from(asString(getObjectAt(found(), "data")["secretkey"]), "base64").toString()
  t.regex(key(), /^[A-Za-z0-9+/]{22}$/)
  t.deepEqual(getObjectAt(found(), "metadata")["ownerReferences"], [
    { apiVersion: "apps/v1", kind: "Deployment", name: "controller", uid },
  ])
  const before = key()
  t.deepEqual(await ensureMemberlistSecret(cluster, wanted, time), { ok: true, value: "present" })
  t.is(key(), before)
})

test("the Secret is created despite failures, and a missing Deployment or permission is reported", async (t) => {
  const { server, time, client } = await embeddedCluster(t)
  const { cluster } = await client()
  const missing = await ensureMemberlistSecret(cluster, wanted, time)
  t.regex(missing.ok ? "" : missing.error, /^cannot read Deployment metallb-system\/controller: .*not found/)
  t.is(server.objects.get("v1", "Secret", "memberlist", ours), undefined)

  const refused = await ensureMemberlistSecret(
    {
      request: async () => ({
        ok: false,
        error: { kind: "refused", status: 403, reason: "Forbidden", message: "secrets is forbidden" },
      }),
    },
    wanted,
    time,
  )
  t.is(
    refused.ok ? "" : refused.error,
    "cannot read the memberlist Secret metallb-system/memberlist: secrets is forbidden",
  )

  server.objects.create(deployment)
  server.chaos.errorRate = 0.33
  let failures = 0
  for (let i = 0; i < 10; i++) {
    const result = await ensureMemberlistSecret(cluster, { ...wanted, name: `m${i}` }, time)
    if (!result.ok) failures++
    else t.truthy(server.objects.get("v1", "Secret", `m${i}`, ours))
  }
  // With six attempts each, one in 800 fails permanently.
  t.true(failures < 3)
})
