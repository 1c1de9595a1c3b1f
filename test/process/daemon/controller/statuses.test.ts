import test from "ava"
import { until } from "../../../support/until.ts"
import { addresses, namespace, pool, service, stage } from "../../../support/controller/processes.ts"

test.serial("the memberlist Secret waits for its Deployment, and nothing else waits for the Secret", async (t) => {
  const { api, controller, close } = await stage()
  t.teardown(close)
  api.objects.put(pool("p", "10.0.0.0/24"))
  api.objects.put(service("a"))
  const daemon = controller("one", "--ml-secret-name=memberlist", "--deployment=controller")
  const failures = () => daemon.lines().filter(({ msg }) => msg === "failed to create memberlist secret")
  await until(() => failures().length > 0)
  t.regex(String(failures()[0]?.["error"]), /^cannot read Deployment metallb-system\/controller: /)
  await until(() => addresses(api).get("a") === "10.0.0.0")
  const labels = { app: "metallb" }
  api.objects.put({
    apiVersion: "apps/v1",
    kind: "Deployment",
    metadata: { name: "controller", namespace },
    spec: { selector: { matchLabels: labels }, template: { metadata: { labels }, spec: { containers: [] } } },
  })
  await until(() => api.objects.get("v1", "Secret", "memberlist", namespace) !== undefined)
  t.is(failures().length, 1, "logged once")
})

test.serial("an address that a status spells otherwise is kept, and the writes end", async (t) => {
  const { api, controller, close } = await stage()
  t.teardown(close)
  const ingress = [{ ip: "::ffff:10.0.0.99" }]
  api.objects.put(pool("p", "10.0.0.0/24"))
  api.objects.put({ ...service("web"), status: { loadBalancer: { ingress } } })
  const daemon = controller("one")

  // Each later Service gives the controller the time for another write.
  for (const name of ["a", "b", "c", "d", "e"]) {
    api.objects.put(service(name))
    await until(() => addresses(api).get(name) !== "")
  }
  t.is(addresses(api).get("web"), ingress[0]?.ip)
  const writes = daemon
    .lines()
    .filter((line) => line["event"] === "serviceUpdated" && line["service"] === "default/web")
  t.true(writes.length <= 1, `${writes.length} writes`)
})
