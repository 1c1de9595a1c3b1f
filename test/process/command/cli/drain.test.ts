import fs from "node:fs"
import path from "node:path"
import test from "ava"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { buildNamespace, systemNamespace } from "../../../../lab/objects.ts"
import { buildTroupeCommand } from "../../../../lab/processes.ts"
import { runProgram } from "../../../../lab/run.ts"
import { podGateway } from "../../../support/cli/pod-gateway.ts"
import { temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

for (const phase of ["Running", "Pending", "gone"])
  test(`drain and undrain say what they have done to a dead node whose speaker is ${phase}`, async (t) => {
    const pod = {
      apiVersion: "v1",
      kind: "Pod",
      metadata: { name: "speaker", namespace: systemNamespace, labels: { component: "speaker" } },
      spec: { nodeName: "dead", containers: [{ name: "speaker", image: "troupe", command: ["/troupe", "speaker"] }] },
      status: { phase, podIP: "192.0.2.12" },
    }
    const api = await startEmbeddedApi({ listen: [{}], definitions: [], seeds: [buildNamespace(systemNamespace)] })
    t.teardown(() => api.close())
    api.objects.put({ apiVersion: "v1", kind: "Node", metadata: { name: "dead" } })
    api.objects.put(phase === "gone" ? { ...pod, spec: { ...pod.spec, nodeName: "other" } } : pod)
    const gateway = await podGateway(api.url)
    t.teardown(gateway.close)

    const kubeconfig = path.join(temporaryDirectory(), "kubeconfig")
    const contexts = [{ name: "x", context: { cluster: "c", user: "u" } }]
    const clusters = [{ name: "c", cluster: { server: gateway.url } }]
    fs.writeFileSync(kubeconfig, JSON.stringify({ clusters, users: [{ name: "u" }], contexts, "current-context": "x" }))

    for (const [words, code, isTainted, text] of [
      [["drain"], 1, false, /Nothing was changed\. .* --force/],
      [["drain", "--force"], 0, true, /^dead is drained: .* not confirmed/],
      [["undrain", "--wait"], 1, false, /dead is undrained: .* not confirmed/],
    ] as const) {
      const { command, args } = buildTroupeCommand(...words, "dead", `--kubeconfig=${kubeconfig}`)
      const ended = await runProgram(command, args, { timeoutMs: 60_000 })
      t.regex(ended.out + ended.error, text)
      t.is(ended.code, code)
      t.is(JSON.stringify(api.objects.list("v1", "Node")).includes("troupe.dev/drain"), isTainted)
    }
  })
