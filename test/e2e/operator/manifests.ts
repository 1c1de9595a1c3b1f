// Sends every manifest of the pages to a real API server with our webhook, and restores a backup there.
//
//   unshare --net node test/e2e/operator/manifests.ts
import assert from "node:assert/strict"
import fs from "node:fs"
import { parseAllDocuments } from "yaml"
import { pollUntil } from "../../../lab/wait.ts"
import { readBlocks } from "../../support/docs.ts"
import { limitMs, namespace, startChartCluster } from "./cluster.ts"

/** The API groups of other products, whose CRDs the tests lack. */
const foreign = /^(argoproj\.io|\w+\.toolkit\.fluxcd\.io|kustomize\.config\.k8s\.io)\//

const cluster = await startChartCluster()

function send(objects: readonly unknown[]) {
  fs.writeFileSync(`${cluster.directory}/page.json`, objects.map((object) => JSON.stringify(object)).join("\n"))
  return cluster.sh("kubectl apply --server-side --dry-run=server -f page.json")
}

/** After a restore by backup.md, the operator's own manifests must still apply. */
async function checkRestore(): Promise<void> {
  const sh = async (line: string) => {
    const { isOk, text } = await cluster.sh(line)
    assert.ok(isOk, `${line}: ${text}`)
    return text
  }
  const applyOwn = (version: string) => {
    const metadata = { name: "own", namespace, labels: { version } }
    const items = [
      { apiVersion: "metallb.io/v1beta1", kind: "IPAddressPool", metadata, spec: { addresses: ["192.0.2.240/30"] } },
      {
        apiVersion: "v1",
        kind: "Secret",
        metadata,
        type: "kubernetes.io/basic-auth",
        stringData: { password: version },
      },
      {
        apiVersion: "troupe.dev/v1beta1",
        kind: "AddressSource",
        metadata: { ...metadata, name: "dhcp" },
        spec: { dhcp: {} },
      },
    ]
    fs.writeFileSync(`${cluster.directory}/own.json`, JSON.stringify({ apiVersion: "v1", kind: "List", items }))
    return sh("kubectl apply -f own.json")
  }

  await applyOwn("old")
  await sh(`kubectl -n ${namespace} annotate ipaddresspool own example.com/by=hand`)
  for (const { language, text } of readBlocks("guides/backup.md"))
    if (language === "sh") await sh(text.slice(text.indexOf("kubectl")))
  await sh("kubectl delete -f own.json")

  await sh("kubectl apply -f secrets.yaml -f configuration.yaml -f sources.yaml")
  assert.equal((await applyOwn("new")).match(/ configured$/gm)?.length, 3)
  assert.doesNotMatch(await sh("kubectl get -f own.json -o yaml"), /example.com\/by/, "the guide warns of this loss")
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
  await checkRestore()
} finally {
  await cluster.stop()
}
