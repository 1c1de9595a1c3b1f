// Leader election among controllers.
import test from "ava"
import { createLeadership } from "../../../daemon/leadership.ts"
import { connectTo, fakeApi, memoryLog, type Request, status, until } from "../../support/kubernetes/client/fake-api.ts"

const flags = {
  text: (name: string) => (name === "pod-name" ? "controller-1" : "15s"),
  number: () => 0,
  boolean: () => true,
}
const namespace = "metallb-system"
const isLease = ({ url }: Request) => url.pathname.includes("/leases")

test("leader election starts after a temporary denial of the Lease", async (t) => {
  const api = await fakeApi()
  // This is the response of an API server that has not loaded its roles yet.
  api.intercept(isLease, status(403, "Forbidden", "leases.coordination.k8s.io is forbidden: role not found"))
  const cluster = await connectTo(api)
  const lead = createLeadership(cluster, { flags, namespace, log: memoryLog() })
  const events: string[] = []
  lead.start({
    started: () => void events.push(`at work, lease: ${lead.lease()}`),
    stopped: async () => void events.push("at rest"),
  })
  await until(() => events.length === 3, "it is at work by the Lease")
  t.deepEqual(events, ["at work, lease: undefined", "at rest", "at work, lease: troupe-controller"])
  t.true(lead.isLeading())
  await lead.stop()
  t.is(events.at(-1), "at rest")
  t.false(lead.isLeading())
  await cluster.close()
  await api.close()
})

test("a 401 is retried and does not count as a denial of the Lease", async (t) => {
  const api = await fakeApi()
  api.intercept(isLease, status(401, "Unauthorized", "Unauthorized"))
  const cluster = await connectTo(api)
  const lead = createLeadership(cluster, { flags, namespace, log: memoryLog() })
  const leases: (string | undefined)[] = []
  lead.start({ started: () => void leases.push(lead.lease()), stopped: async () => undefined })
  await until(() => leases.length === 1, "it is at work")
  t.deepEqual(leases, ["troupe-controller"])
  await lead.stop()
  await cluster.close()
  await api.close()
})

test("a controller that loses access to the Lease is not ready until access returns", async (t) => {
  const api = await fakeApi()
  let isForbidden = false
  for (let i = 0; i < 1_000; i++) api.intercept(() => isForbidden, status(403, "Forbidden", "leases is forbidden"))
  const cluster = await connectTo(api)
  const lead = createLeadership(cluster, {
    flags: { ...flags, text: () => "2s" },
    namespace,
    log: memoryLog(),
  })
  lead.start({ started() {}, stopped: async () => undefined })
  await until(lead.isLeading, "leadership")
  isForbidden = true
  await until(() => lead.getNotReadyReason() !== undefined, "a reason")
  t.regex(lead.getNotReadyReason() ?? "", /permissions .* the Lease metallb-system\/troupe-controller/)
  isForbidden = false
  await until(lead.isLeading, "leadership again")
  t.is(lead.getNotReadyReason(), undefined)
  await lead.stop()
  await cluster.close()
  await api.close()
})
