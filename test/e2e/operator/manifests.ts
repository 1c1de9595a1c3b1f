// Sends every manifest of the pages to a real API server with our webhook.
//
//   unshare --net node test/e2e/operator/manifests.ts
import assert from "node:assert/strict"
import fs from "node:fs"
import { parseAllDocuments } from "yaml"
import { pollUntil } from "../../../command/lab/wait.ts"
import { readBlocks } from "../../support/docs.ts"
import { limitMs, namespace, startChartCluster } from "./cluster.ts"

/** The API groups of other products, whose CRDs the tests lack. */
const foreign = /^(argoproj\.io|\w+\.toolkit\.fluxcd\.io|kustomize\.config\.k8s\.io)\//

const cluster = await startChartCluster()

function send(objects: readonly unknown[]) {
  fs.writeFileSync(`${cluster.directory}/page.json`, objects.map((object) => JSON.stringify(object)).join("\n"))
  return cluster.sh("kubectl apply --server-side --dry-run=server -f page.json")
}

try {
  const installed = await cluster.sh(
    `helm install metallb deploy/chart -n ${namespace} --create-namespace; kubectl create namespace shop`,
  )
  assert.ok(installed.isOk, installed.text)
  await cluster.syncController()
  const metadata = { name: "invalid", namespace }
  const invalid = { apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata, spec: { addresses: ["none"] } }
  await pollUntil("waiting for the webhook to reject a pool", limitMs, async () =>
    (await send([invalid])).text.includes("denied the request"),
  )
  for (const page of ["../README.md", ...fs.globSync("**/*.md", { cwd: "docs" })]) {
    const documents = readBlocks(page).flatMap(({ language, text }) =>
      language === "yaml" ? parseAllDocuments(text) : [],
    )
    assert.deepEqual(
      documents.flatMap(({ errors }) => errors),
      [],
      page,
    )
    // The other documents are Helm values, or the configuration of Prometheus.
    const manifests = documents.filter(
      (one) => ["kind", "metadata", "spec"].some((key) => one.has(key)) && !foreign.test(String(one.get("apiVersion"))),
    )
    if (manifests.length === 0) continue
    const { isOk, text } = await send(manifests)
    assert.ok(isOk, `${page}: ${text}`)
    console.log(`${page}: ${manifests.length} accepted`)
  }
} finally {
  await cluster.stop()
}
