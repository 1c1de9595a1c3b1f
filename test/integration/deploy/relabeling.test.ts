import { spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import http from "node:http"
import type { AddressInfo } from "node:net"
import os from "node:os"
import { parse } from "yaml"
import { pollUntil } from "../../../lab/wait.ts"
import { readBlocks } from "../../support/docs.ts"
import { requires } from "../../support/requires.ts"

const test = requires("prometheus")

test("the documented relabeling gives a metric the name and the peer that frr-k8s gives it", async (t) => {
  t.timeout(120_000)
  const block = readBlocks("reference/frr.md").find(({ text }) => text.includes("metricRelabelings:"))?.text ?? ""
  const rules = parse(block.replace(/[^]*metricRelabelings:/, "").replaceAll(/(source|target)Label/g, "$1_label"))
  const speaker = http.createServer((_, reply) =>
    reply
      .setHeader("Content-Type", "text/plain; version=0.0.4")
      .end('metallb_bgp_session_up{peer="192.0.2.1:179"} 1\n'),
  )
  await once(speaker.listen(0, "127.0.0.1"), "listening")
  const targets = [`127.0.0.1:${(speaker.address() as AddressInfo).port}`]
  const job = { job_name: "a", scrape_interval: "1s", static_configs: [{ targets }], metric_relabel_configs: rules }
  const cwd = fs.mkdtempSync(`${os.tmpdir()}/troupe-relabeling-`)
  fs.writeFileSync(`${cwd}/job.yml`, JSON.stringify({ scrape_configs: [job] }))
  const flags = ["--config.file=job.yml", "--storage.tsdb.path=data", "--web.listen-address=127.0.0.1:0"]
  const prometheus = spawn("prometheus", flags, { cwd })
  const ended = once(prometheus, "close")
  t.teardown(async () => {
    prometheus.kill("SIGKILL")
    await ended
    speaker.close()
    fs.rmSync(cwd, { recursive: true })
  })
  let log = ""
  prometheus.stderr.on("data", (data: Buffer) => void (log += data))
  const series = await pollUntil("waiting for a scrape", 100_000, async () => {
    const address = /address=(127\.0\.0\.1:[1-9]\d*)\s/.exec(log)?.[1]
    const reply = address && (await fetch(`http://${address}/api/v1/series?match[]={peer!=""}`))
    return reply && reply.ok ? ((await reply.json()) as { data: object[] }).data[0] : undefined
  })
  t.like(series, { __name__: "frrk8s_bgp_session_up", peer: "192.0.2.1" })
})
