import fs from "node:fs"
import path from "node:path"
import { mock } from "node:test"
import test from "ava"
import { runTop } from "../../../../command/ui/terminal/run.ts"
import { startEmbeddedApi } from "../../../../lab/api-server/index.ts"
import { createKubeClient } from "../../../../lab/kube.ts"
import { buildNamespace } from "../../../../lab/objects.ts"
import { kubeconfig, temporaryDirectory } from "../../../support/kubernetes/client/fake-api.ts"

test("while the cluster keeps changing, slow frames leave most of the time to the lab's API server", async (t) => {
  t.timeout(60_000)
  const api = await startEmbeddedApi({ listen: [{ host: "127.0.0.1", port: 0 }], definitions: [] })
  t.teardown(() => api.close())
  const file = path.join(temporaryDirectory(), "kubeconfig")
  fs.writeFileSync(file, kubeconfig(api.url))

  const frameMs = 300
  const startsMs: number[] = []
  Object.assign(process.stdin, { setRawMode: () => process.stdin })
  const write = mock.method(process.stdout, "write", (text: string) => {
    if (!text.includes("troupe top  ")) return true
    startsMs.push(performance.now())
    Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, frameMs)
    return true
  })
  t.teardown(() => write.mock.restore())

  const stopped = new AbortController()
  const top = runTop({ kubeconfig: file, troupeNamespace: "metallb-system" }, stopped.signal)
  const kube = createKubeClient(api.url)
  for (let i = 0; startsMs.length < 4; i++) await kube.apply(buildNamespace(`team-${i}`))
  stopped.abort()
  await top

  const shortestMs = Math.min(...startsMs.slice(1).map((ms, i) => ms - (startsMs[i] ?? 0)))
  t.true(shortestMs > 4 * frameMs, `${shortestMs} ms between two frames`)
})
