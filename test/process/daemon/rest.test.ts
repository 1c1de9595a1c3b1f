// What wakes a daemon while nothing happens.
import fs from "node:fs"
import path from "node:path"
import { setTimeout as sleep } from "node:timers/promises"
import test from "ava"
import { serveHttp } from "../../../daemon/http/serve.ts"
import { scrape } from "../../../daemon/metrics/prometheus-text.ts"
import { startDaemon } from "../../support/controller/daemon.ts"
import { certificate, fakeApi, kubeconfig, temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { until } from "../../support/until.ts"

/** Returns how often the event loop turns in the next four seconds. */
async function countTurns(): Promise<number> {
  const before = performance.nodeTiming.uvMetricsInfo.loopCount
  await sleep(4_000)
  return performance.nodeTiming.uvMetricsInfo.loopCount - before
}

test.serial("an idle port and the metric of the event loop's lag seldom wake a daemon", async (t) => {
  const served = await serveHttp({ host: "127.0.0.1", port: 0 }, [])
  if (!served.ok) throw new Error(served.error)
  t.teardown(() => served.value.close())
  await scrape(() => undefined)
  // V8 and the test runner also cause turns, so one quiet period is enough.
  let turns = 0
  await until(
    async () => (turns = await countTurns()) <= 6,
    () => `${turns} turns`,
  )
  t.pass()
})

test.serial("the leading controller pings the API server once a second", async (t) => {
  const api = await fakeApi(await certificate())
  const directory = temporaryDirectory()
  const file = path.join(directory, "kubeconfig")
  fs.writeFileSync(file, kubeconfig(api.url, { cluster: { "insecure-skip-tls-verify": true } }))
  const args = ["--namespace=metallb-system", `--kubeconfig=${file}`, "--webhook-mode=disabled", "--leader-elect=false"]
  const { child } = startDaemon({ directory, name: "controller", program: "controller", args })
  t.teardown(async () => {
    child.kill("SIGKILL")
    await api.close()
  })
  await until(() => api.pings > 0, "the first ping")
  const [before, fromMs] = [api.pings, performance.now()]
  await until(() => api.pings >= before + 7, "more pings")
  // One may have been under way, one may have been due, and one may be the connection's own keepalive.
  t.true(api.pings - before <= 3 + (performance.now() - fromMs) / 1000)
})
