import test from "ava"
import { pollUntil } from "../../../../lab/wait.ts"
import { until } from "../../../support/until.ts"
import type { Daemon } from "../../../support/controller/daemon.ts"
import { addresses, namespace, pool, service, stage } from "../../../support/controller/processes.ts"

/** One scrape: `name{label="value",…}` → number, labels in the order of their names. */
type Scraped = ReadonlyMap<string, number>

function parsed(text: string): Scraped {
  const samples = new Map<string, number>()
  for (const line of text.split("\n")) {
    if (line === "" || line.startsWith("#")) continue
    const parts = /^([a-z_]\w*)(?:\{(.*)\})? (\S+)$/i.exec(line)
    if (!parts) throw new Error(`no sample: ${line}`)
    const [, name = "", labels = "", value = ""] = parts
    const sorted = [...labels.matchAll(/(\w+)="([^"]*)"/g)].map(([label]) => label).sort()
    const key = sorted.length === 0 ? name : `${name}{${sorted.join(",")}}`
    if (samples.has(key)) throw new Error(`twice: ${key}`)
    samples.set(key, value === "+Inf" ? Number.POSITIVE_INFINITY : Number(value))
  }
  return samples
}

async function scrapeOf(daemon: Daemon): Promise<Scraped> {
  const text = await daemon.debugGet("/metrics")
  if (text === undefined) throw new Error("no answer")
  return parsed(text)
}

/** Returns the first scrape that meets the condition. Values that belong together must come from one scrape. */
async function scrapeWhen(daemon: Daemon, holds: (samples: Scraped) => boolean): Promise<Scraped> {
  let samples: Scraped = new Map()
  await pollUntil("", 60_000, async () => holds((samples = await scrapeOf(daemon))), 100).catch((cause: unknown) => {
    const counters = [...samples].filter(([key]) => !/_bucket|^(nodejs|process)_/.test(key))
    throw new Error(`no scrape met ${holds.toString()}. The last had:\n${counters.join("\n")}`, { cause })
  })
  return samples
}

/** A busy machine can miss the renewal of a short Lease. The leader's counters would then start again from zero. */
const longLease = "--leader-elect-lease-duration=120s"
const stale = "metallb_k8s_client_config_stale_bool"
const updateErrors = "metallb_k8s_client_update_errors_total"

/** Checks the invariants of a histogram. */
function histogramErrors(samples: Scraped): readonly string[] {
  const errors: string[] = []
  for (const [key, count] of samples) {
    const parts = /^(\w+)_count(\{.*\})?$/.exec(key)
    if (!parts) continue
    const [, name, labels = ""] = parts
    const inner = labels.slice(1, -1)
    const buckets = [...samples].flatMap(([bucket, value]) => {
      const le = /^(\w+)_bucket\{(.*)\}$/.exec(bucket)
      if (le?.[1] !== name) return []
      const others = (le?.[2] ?? "").split(",").filter((label) => !label.startsWith("le="))
      const bound = /le="([^"]*)"/.exec(bucket)?.[1] ?? ""
      return others.join() === inner ? [{ bound: bound === "+Inf" ? Infinity : Number(bound), value }] : []
    })
    if (
      buckets.some(
        ({ bound, value }, i) =>
          i > 0 && !(bound > (buckets[i - 1]?.bound ?? 0) && value >= (buckets[i - 1]?.value ?? 0)),
      )
    )
      errors.push(`${key}: buckets do not add up`)
    if (buckets.at(-1)?.bound !== Infinity || buckets.at(-1)?.value !== count)
      errors.push(`${key}: not the last bucket`)
  }
  return errors
}

test.serial("the metrics of MetalLB's dashboards exist and are correct", async (t) => {
  const { api, controller, close } = await stage()
  t.teardown(close)
  api.objects.put(pool("p", "10.0.0.0/31"))
  for (const name of ["a", "b", "c"]) api.objects.put(service(name))
  const one = controller("one", longLease)
  await until(async () => (await one.debugGet("/readyz")) === "ok\n")
  await until(() => [...addresses(api).values()].filter((ip) => ip !== "").length === 2)

  // The pending Service's condition is written too. A write may be repeated, and each causes another reconcile.
  const first = await scrapeWhen(
    one,
    (now) =>
      (now.get('controller_runtime_reconcile_total{controller="service-status",result="success"}') ?? 0) >= 3 &&
      now.get('workqueue_depth{controller="service",name="service",priority=""}') === 0 &&
      now.get('controller_runtime_active_workers{controller="service"}') === 0 &&
      now.get('metallb_allocator_services_allocated_total{pool="p"}') === 2 &&
      // An address counts only when the watch has shown it.
      now.get('troupe_services{state="assigned"}') === 2 &&
      (now.get(`rest_client_requests_total{code="200",host="${new URL(api.url).host}",method="PUT"}`) ?? 0) >= 2,
  )

  const kernels = ["network_receive_bytes_total", "network_transmit_bytes_total", "virtual_memory_max_bytes"]
  for (const name of kernels) t.true((first.get(`process_${name}`) ?? 0) > 0, name)
  t.deepEqual(histogramErrors(first), [])
  for (const [key, value] of Object.entries({
    'metallb_allocator_addresses_total{pool="p"}': 2,
    'metallb_allocator_ipv4_addresses_total{pool="p"}': 2,
    'metallb_allocator_ipv6_addresses_total{pool="p"}': 0,
    'metallb_allocator_addresses_in_use_total{pool="p"}': 2,
    'metallb_allocator_ipv4_addresses_in_use_total{pool="p"}': 2,
    'metallb_allocator_ipv6_addresses_in_use_total{pool="p"}': 0,
    'metallb_allocator_services_allocated_total{pool="p"}': 2,
    metallb_k8s_client_config_loaded_bool: 1,
    metallb_k8s_client_config_stale_bool: 0,
    'leader_election_master_status{name="troupe-controller"}': 1,
    'controller_runtime_max_concurrent_reconciles{controller="service"}': 1,
    'controller_runtime_active_workers{controller="service"}': 0,
    'workqueue_unfinished_work_seconds{controller="service",name="service"}': 0,
    'workqueue_longest_running_processor_seconds{controller="service",name="service"}': 0,
    'controller_runtime_reconcile_errors_total{controller="service"}': 0,
  }))
    t.is(first.get(key), value, key)

  // Alerts compare this with `metallb_speaker_announced`. It has one series per address, labelled with its Service.
  t.deepEqual(
    [...first.keys()].filter((key) => key.startsWith("troupe_assigned_address")).sort(),
    [...addresses(api)]
      .flatMap(([name, ip]) => (ip === "" ? [] : [`troupe_assigned_address{ip="${ip}",service="default/${name}"}`]))
      .sort(),
  )

  const decided = first.get('controller_runtime_reconcile_total{controller="service",result="success"}') ?? 0
  t.true(decided >= 3)
  t.is(first.get('workqueue_queue_duration_seconds_count{controller="service",name="service"}'), decided)
  t.is(first.get('workqueue_work_duration_seconds_count{controller="service",name="service"}'), decided)
  t.is(first.get('controller_runtime_reconcile_time_seconds_count{controller="service"}'), decided)
  t.true((first.get("metallb_k8s_client_updates_total") ?? 0) >= 4, "three Services and a configuration")
  t.true((first.get("metallb_k8s_client_update_errors_total") ?? 0) >= 1, "one has no address")

  // Two views of the same requests.
  const total = (prefix: string) =>
    [...first].filter(([key]) => key.startsWith(prefix)).reduce((sum, [, n]) => sum + n, 0)
  t.true(total("rest_client_requests_total{") > 5)
  t.is(total("rest_client_requests_total{"), total("troupe_api_requests_total{"))
  t.is(total("rest_client_request_duration_seconds_count{"), total("troupe_api_requests_total{"))

  // An event loop without lag reports 0.
  t.true((first.get("nodejs_eventloop_lag_p99_seconds") ?? -1) >= 0)
  for (const name of [
    "nodejs_heap_size_used_bytes",
    "process_resident_memory_bytes",
    "process_cpu_seconds_total",
    "process_open_fds",
    "process_start_time_seconds",
  ])
    t.true((first.get(name) ?? 0) > 0, name)

  // The last valid configuration stays active, and an invalid object does not count as a failed update.
  // Each reconcile of the pending Service does count, so it goes first.
  for (const [name, ip] of addresses(api)) if (ip === "") api.objects.delete("v1", "Service", name, "default")
  const errors = (await scrapeWhen(one, (now) => now.get('troupe_services{state="waiting"}') === 0)).get(updateErrors)
  api.objects.put(pool("bad", "nonsense"))
  const invalid = await scrapeWhen(one, (now) => now.get(stale) === 1)
  t.is(invalid.get("metallb_k8s_client_config_loaded_bool"), 1)
  t.is(invalid.get(updateErrors), errors)
  api.objects.delete("metallb.io/v1beta1", "IPAddressPool", "bad", namespace)
  await scrapeWhen(one, (now) => now.get(stale) === 0)

  // A second controller is a standby. It has no configuration and no pools, and is not the leader.
  const two = controller("two", longLease)
  await until(async () => (await two.debugGet("/readyz")) === "standby\n")
  const master = 'leader_election_master_status{name="troupe-controller"}'
  const standby = await scrapeWhen(two, (now) => now.get(master) === 0)
  for (const name of ["updates_total", "update_errors_total"]) t.is(standby.get(`metallb_k8s_client_${name}`), 0, name)
  t.deepEqual(
    [...standby.keys()].filter((key) => /^metallb_(allocator|k8s_client_config)_/.test(key)),
    [],
  )

  // When the API server fails, writes are retried and the metrics show it.
  api.chaos.errorRate = 0.5
  for (const name of addresses(api).keys()) api.objects.delete("v1", "Service", name, "default")
  // A 429 counts as a retry but not as an error, so add Services until a write has failed in another way.
  let added = 0
  await until(async () => {
    api.objects.put(service(`more-${added++}`))
    const now = await scrapeOf(one)
    const hasFailedWrite = (now.get('controller_runtime_reconcile_errors_total{controller="service-status"}') ?? 0) > 0
    return hasFailedWrite && (now.get("metallb_k8s_client_update_errors_total") ?? 0) > (errors ?? 0)
  })
  api.chaos.errorRate = 0
  const retries = 'workqueue_retries_total{controller="service-status",name="service-status"}'
  const late = await scrapeWhen(one, (now) => (now.get(retries) ?? 0) > 0)
  t.deepEqual(histogramErrors(late), [])
})

test.serial("a deleted pool's series are removed", async (t) => {
  const { api, controller, close } = await stage()
  t.teardown(close)
  api.objects.put(pool("p", "10.0.0.0/31", "fc00::/64"))
  const one = controller("one", "--leader-elect=false")
  const series = async () => [...(await scrapeOf(one)).keys()].filter((key) => key.includes('pool="p"')).length
  await until(async () => (await one.debugGet("/readyz")) === "ok\n")
  await until(async () => (await series()) === 8)
  t.is(
    (await scrapeOf(one)).get('metallb_allocator_addresses_total{pool="p"}'),
    2 ** 63,
    "int64's largest, as a double",
  )
  t.false(
    [...(await scrapeOf(one)).keys()].some((key) => key.startsWith("leader_election_")),
    "no Lease decides",
  )
  api.objects.delete("metallb.io/v1beta1", "IPAddressPool", "p", namespace)
  await until(async () => (await series()) === 0)
})
