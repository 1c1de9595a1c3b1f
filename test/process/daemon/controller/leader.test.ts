import test from "ava"
import { eventually, until } from "../../../support/until.ts"
import type { Daemon } from "../../../support/controller/daemon.ts"
import { addresses, duplicates, namespace, pool, service, stage } from "../../../support/controller/processes.ts"

// Each test starts its own processes, so running two at once would only slow both down.
const serial = test.serial

const ready = (daemon: Daemon, how: "ok" | "standby") =>
  until(async () => (await daemon.debugGet("/readyz")) === `${how}\n`)
const leads = async (daemon: Daemon) => /^troupe_leader (\d)$/m.exec((await daemon.debugGet("/metrics")) ?? "")?.[1]

async function two() {
  const set = await stage()
  const { api } = set
  api.objects.put(pool("p", "10.0.0.0/26"))
  const names = Array.from({ length: 20 }, (_, i) => `s${i}`)
  for (const name of names) api.objects.put(service(name))
  // Without retention, a released address goes to the next Service, which a stale leader must not undo.
  const a = set.controller("a", "--pod-name=a", "--address-retention=0")
  await ready(a, "ok")
  await until(() => [...addresses(api).values()].every((address) => address !== ""))
  // Only the first leader's Lease must be short. On a busy machine, its successor would lose a short one again.
  const b = set.controller("b", "--pod-name=b", "--address-retention=0", "--leader-elect-lease-duration=15s")
  await ready(b, "standby")
  const assigned = addresses(api)
  const kept = (among = names) => among.every((name) => addresses(api).get(name) === assigned.get(name))
  return { ...set, a, b, kept, names }
}

const holder = (api: Awaited<ReturnType<typeof stage>>["api"]) => {
  const lease = api.objects.get("coordination.k8s.io/v1", "Lease", "troupe-controller", namespace)
  return (lease as { spec?: { holderIdentity?: string } } | undefined)?.spec?.holderIdentity ?? ""
}

serial("a leader that resumes after a freeze stops writing and becomes a standby", async (t) => {
  const { api, a, b, kept, names, close } = await two()
  t.teardown(close)
  a.child.kill("SIGSTOP")
  // While the leader is frozen, an address is released and assigned to another Service.
  const [first = "", ...rest] = names
  const freed = addresses(api).get(first)
  api.objects.delete("v1", "Service", first, "default")
  api.objects.put(service("heir"))
  await until(() => addresses(api).get("heir") === freed)
  t.regex(holder(api), /^b_/)
  a.child.kill("SIGCONT")
  api.objects.put(service("late"))
  await ready(a, "standby")
  await until(() => addresses(api).get("late") !== "")
  await eventually(t, async (t) => {
    t.deepEqual([await leads(a), await leads(b)], ["0", "1"])
    t.true(a.lines().some(({ msg }) => msg === "leadership lost"))
    t.false((await a.debugGet("/debug/actors"))?.includes("/controller/allocator"))
  })
  t.is(addresses(api).get("heir"), freed)
  t.true(kept(rest))
  t.deepEqual(duplicates(api), [])

  // The former leader works as a standby.
  b.child.kill("SIGTERM")
  await b.ended
  api.objects.put(service("later"))
  await until(() => addresses(api).get("later") !== "")
  t.regex(holder(api), /^a_/)
  t.deepEqual(duplicates(api), [])
})
