import { readFileSync } from "node:fs"
import test from "ava"
import { parseAllDocuments } from "yaml"
import { asArray, getObjectAt } from "../../../../common/json.ts"
import { caBundleTargets } from "../../../../kubernetes/certificates/inject.ts"
import { webhookRules } from "../../../../kubernetes/webhooks/rules.ts"
import { embeddedCluster } from "../../../support/kubernetes/client/embedded-cluster.ts"

const file = new URL("../../../../deploy/webhooks.yaml", import.meta.url)
const documents = parseAllDocuments(readFileSync(file, "utf8")).map((document): unknown => document.toJS())

test("deploy/webhooks.yaml matches the served webhooks", (t) => {
  const configuration = documents.find((document) => getObjectAt(document)["kind"] === "ValidatingWebhookConfiguration")
  const declared = asArray(getObjectAt(configuration)["webhooks"]).map((webhook) => {
    const [rule] = asArray(getObjectAt(webhook)["rules"]).map((rule) => getObjectAt(rule))
    return {
      name: getObjectAt(webhook)["name"],
      path: getObjectAt(webhook, "clientConfig", "service")["path"],
      groups: rule?.["apiGroups"],
      version: rule?.["apiVersions"],
      resource: rule?.["resources"],
      operations: rule?.["operations"],
    }
  })
  const answered = webhookRules.map(({ name, path, version, resource, operations }) => ({
    name,
    path,
    groups: ["metallb.io"],
    version: [version],
    resource: [resource],
    operations: [...operations],
  }))
  t.deepEqual(declared, answered as unknown as typeof declared)
  t.true(caBundleTargets.some(({ name }) => name === getObjectAt(configuration, "metadata")["name"]))
})

test("an API server accepts the manifest", async (t) => {
  const { server } = await embeddedCluster(t)
  for (const document of documents) t.notThrows(() => server.objects.put(getObjectAt(document)))
})

test("no webhook can keep its own namespace from being deleted", (t) => {
  const blocks = readFileSync(file, "utf8").split(/^ {2}- name: /m)
  const asked = blocks.filter((block) => /operations: .*DELETE/.test(block))
  t.true(asked.length > 0)
  for (const block of asked) t.regex(block, /^ +failurePolicy: Ignore$/m)
})

test("a CRD's conversion webhook gets the CA only from the installation that serves it", (t) => {
  const target = caBundleTargets.find(({ collection }) => collection.kind === "CustomResourceDefinition")
  const crd = (caBundle: string) => {
    const clientConfig = { service: { namespace: "second", name: "metallb-webhook-service" }, caBundle }
    return { spec: { conversion: { strategy: "Webhook", webhook: { clientConfig } } } }
  }
  t.is(target?.withBundle(crd("old"), "new", "first"), undefined)
  t.deepEqual(target?.withBundle(crd("old"), "new", "second"), crd("new"))
})
