import { once } from "node:events"
import net from "node:net"
import tls from "node:tls"
import test, { type ExecutionContext } from "ava"
import { startMetricsServer } from "../../../daemon/http/metrics-port.ts"
import { createAccessCheck } from "../../../kubernetes/client/connection/access.ts"
import { systemTime } from "../../../kubernetes/client/connection/time.ts"
import { connectTo, memoryLog } from "../../support/kubernetes/client/fake-api.ts"

const host = "127.0.0.1"

/** Opens the port with a clock that the test sets. */
async function open(t: ExecutionContext, clock: { wallMs: number }) {
  const access = createAccessCheck({
    cluster: await connectTo({ url: `http://${host}:1` }),
    nonResourceURL: "/metrics",
  })
  const served = await startMetricsServer({
    host,
    port: 0,
    certDirectory: "",
    settings: { minVersion: "TLSv1.3" },
    access,
    metrics: () => undefined,
    log: memoryLog(),
    time: { ...systemTime, wallMs: () => clock.wallMs },
  })
  if (!served.ok) throw new Error(served.error)
  t.teardown(served.value.close)
  const { port } = served.value
  const readCertificate = async () => {
    const socket = tls.connect({ host, port, rejectUnauthorized: false })
    await once(socket, "secureConnect")
    const { valid_from, valid_to, fingerprint256 } = socket.getPeerCertificate()
    socket.destroy()
    return { fingerprint256, isValid: Date.parse(valid_from) < Date.now() && Date.now() < Date.parse(valid_to) }
  }
  return { port, readCertificate }
}

test("the first clients wait for one certificate, also if another gives up", async (t) => {
  const { port, readCertificate } = await open(t, { wallMs: Date.now() })
  const impatient = net.connect(port, host)
  await once(impatient, "connect")
  impatient.resetAndDestroy()
  const [first, second] = await Promise.all([readCertificate(), readCertificate()])
  t.true(first.isValid)
  t.deepEqual([second, await readCertificate()], [first, first])
})

for (const year of [1971, 2099])
  test(`a metrics certificate made in ${year} is renewed when the clock is corrected`, async (t) => {
    const clock = { wallMs: Date.now() }
    const { readCertificate } = await open(t, clock)
    // The certificate has this date only if it is issued after the port has opened.
    clock.wallMs = Date.UTC(year)
    t.false((await readCertificate()).isValid)
    clock.wallMs = Date.now()
    t.true((await readCertificate()).isValid)
  })
