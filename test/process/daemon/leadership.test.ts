// Leader election among controllers.
import { readFileSync } from "node:fs"
import test, { type ExecutionContext } from "ava"
import { createLeadership } from "../../../daemon/leadership.ts"
import { connectTo, fakeApi, json, memoryLog, type Request, status } from "../../support/kubernetes/client/fake-api.ts"
import { until } from "../../support/until.ts"

const namespace = "metallb-system"
const isLease = ({ url }: Request) => url.pathname.includes("/leases")
const forbidden = status(403, "Forbidden", "leases.coordination.k8s.io is forbidden: role not found")
const flagsOf = (duration: string, isRequired = false) => ({
  text: (name: string) => (name === "pod-name" ? "controller-1" : duration),
  number: () => 0,
  boolean: (name: string) => name === "leader-elect" || isRequired,
})
const flags = flagsOf("15s")

/** Starts a candidate whose requests for the Lease are refused while `isDenied` says so. */
async function campaign(
  t: ExecutionContext,
  isDenied: (request: Request) => boolean,
  { isRequired = false, isSynced = true } = {},
) {
  const api = await fakeApi()
  const seen = { denials: 0, events: [] as string[] }
  const deny = (request: Request) => isLease(request) && isDenied(request) && ++seen.denials > 0
  for (let i = 0; i < 1_000; i++) api.intercept(deny, forbidden)
  const cluster = await connectTo(api)
  const context = { flags: flagsOf("2s", isRequired), namespace, log: memoryLog() }
  const lead = createLeadership(cluster, context, () => isSynced)
  lead.start({
    started: () => void seen.events.push(`at work, lease: ${lead.lease()}`),
    stopped: async () => void seen.events.push("at rest"),
  })
  t.teardown(async () => {
    await lead.stop()
    await cluster.close()
    await api.close()
  })
  return { api, seen, lead }
}

test("one denial of the Lease does not start the work without it", async (t) => {
  let left = 1
  const { seen } = await campaign(t, () => left-- > 0)
  await until(() => seen.events.length > 0, "it is at work")
  t.is(seen.events[0], "at work, lease: troupe-controller")
})

test("after a lasting denial the controller works without the Lease, until it is granted", async (t) => {
  let isDenied = true
  const { seen, lead } = await campaign(t, () => isDenied)
  await until(lead.isLeading, "it is at work")
  t.true(seen.denials > 1)
  t.is(lead.getNotReadyReason(), undefined)
  isDenied = false
  await until(() => seen.events.length >= 3, "it is at work by the Lease")
  t.deepEqual(seen.events.slice(0, 3), ["at work, lease: undefined", "at rest", "at work, lease: troupe-controller"])
})

for (const [why, options] of [
  ["the Lease is required", { isRequired: true }],
  ["the API server denies everything", { isSynced: false }],
] as const)
  test(`a lasting denial starts no work if ${why}`, async (t) => {
    const { seen } = await campaign(t, () => true, options)
    await until(() => seen.denials > 8, "denials for longer than the renew deadline")
    t.deepEqual(seen.events, [])
  })

test("the manifests, which are rendered from the chart, require the Lease", (t) => {
  t.regex(readFileSync("deploy/controller.yaml", "utf8"), /^ +- --leader-elect-required$/m)
})

test("a controller that can read another holder's name does not work without the Lease", async (t) => {
  const { api, seen, lead } = await campaign(t, ({ method }) => method !== "GET")
  const held = json({ spec: { holderIdentity: "other", leaseDurationSeconds: 1 } })
  for (let i = 0; i < 1_000; i++) api.intercept(({ method }) => method === "GET", held)
  await until(() => lead.getNotReadyReason() !== undefined, "it is denied the expired Lease for long")
  t.deepEqual(seen.events, [])
})

test("a 401 is retried and does not count as a denial of the Lease", async (t) => {
  const api = await fakeApi()
  api.intercept(isLease, status(401, "Unauthorized", "Unauthorized"))
  const cluster = await connectTo(api)
  const lead = createLeadership(cluster, { flags, namespace, log: memoryLog() }, () => true)
  const leases: (string | undefined)[] = []
  lead.start({ started: () => void leases.push(lead.lease()), stopped: async () => undefined })
  await until(() => leases.length === 1, "it is at work")
  t.deepEqual(leases, ["troupe-controller"])
  await lead.stop()
  await cluster.close()
  await api.close()
})

test("a controller that loses access to the Lease is not ready until access returns", async (t) => {
  let isForbidden = false
  const { lead } = await campaign(t, () => isForbidden)
  await until(lead.isLeading, "leadership")
  isForbidden = true
  await until(() => lead.getNotReadyReason() !== undefined, "a reason")
  t.regex(lead.getNotReadyReason() ?? "", /permissions .* the Lease metallb-system\/troupe-controller/)
  isForbidden = false
  await until(lead.isLeading, "leadership again")
  t.is(lead.getNotReadyReason(), undefined)
})
