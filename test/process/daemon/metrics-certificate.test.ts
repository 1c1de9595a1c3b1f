import { once } from "node:events"
import tls from "node:tls"
import test from "ava"
import { startMetricsServer } from "../../../daemon/http/metrics-port.ts"
import { createAccessCheck } from "../../../kubernetes/client/connection/access.ts"
import { systemTime, type Time } from "../../../kubernetes/client/connection/time.ts"
import { connectTo, memoryLog, until } from "../../support/kubernetes/client/fake-api.ts"

const host = "127.0.0.1"

for (const year of [1971, 2099])
  test(`a metrics certificate made in ${year} is renewed when the clock is corrected`, async (t) => {
    let wallMs = Date.UTC(year)
    const time: Time = { ...systemTime, wallMs: () => wallMs, after: (_, run) => systemTime.after(20, run) }
    const access = createAccessCheck({
      cluster: await connectTo({ url: `http://${host}:1` }),
      nonResourceURL: "/metrics",
    })
    const log = memoryLog()
    const settings = { minVersion: "TLSv1.3" } as const
    const served = await startMetricsServer({
      host,
      port: 0,
      certDirectory: "",
      settings,
      access,
      metrics: () => undefined,
      log,
      time,
    })
    if (!served.ok) throw new Error(served.error)
    t.teardown(served.value.close)
    const isValid = async () => {
      const socket = tls.connect({ host, port: served.value.port, rejectUnauthorized: false })
      await once(socket, "secureConnect")
      const { valid_from, valid_to } = socket.getPeerCertificate()
      socket.destroy()
      return Date.parse(valid_from) < Date.now() && Date.now() < Date.parse(valid_to)
    }
    t.false(await isValid())
    wallMs = Date.now()
    await until(() => log.lines.length > 0, "a renewal")
    t.true(await isValid())
  })
