import { once } from "node:events"
import net from "node:net"
import { pipeline } from "node:stream"
import test from "ava"
import { addresses, pool, service, stage } from "../../../support/controller/processes.ts"
import { until } from "../../../support/until.ts"

test("an API server that starts late and a clean stop are no warnings", async (t) => {
  const { api, controller, kubeconfig, close } = await stage()
  t.teardown(close)
  api.objects.put(pool("p", "10.0.0.0/30"))
  api.objects.put(service("web"))
  let isUp = false
  const relay = net.createServer((client) => {
    if (isUp) pipeline(client, net.connect(Number(new URL(api.url).port), "127.0.0.1"), client, () => undefined)
    else client.destroy()
  })
  await once(relay.listen(0, "127.0.0.1"), "listening")
  t.teardown(() => void relay.close())
  const file = kubeconfig(`http://127.0.0.1:${(relay.address() as net.AddressInfo).port}`)

  const one = controller("one", `--kubeconfig=${file}`, "--leader-elect-lease-duration=60s")
  await until(() => one.lines().some(({ reason }) => reason !== undefined))
  isUp = true
  await until(() => addresses(api).get("web") !== "")
  one.child.kill("SIGTERM")
  t.is(await one.ended, 0)
  t.true(one.lines().some(({ msg }) => msg === "leadership lost"))
  t.deepEqual(
    one.lines().filter(({ level }) => level !== "info"),
    [],
  )
})
