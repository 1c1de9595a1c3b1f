// Seeded stories hold the controller to its rule, and `troupe plan` to the controller.
import ava, { type ExecutionContext } from "ava"
import { planChanges } from "../../../../command/admin/planning/plan.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { claimMs, graceMs } from "../../../../decisions/allocation/claim.ts"
import { parseService } from "../../../../kubernetes/client/watch/parse/service.ts"
import { startSimulatedController } from "../../../support/allocator/simulated.ts"
import { applied, manifest, node, options, set } from "../../../support/cli/small-cluster.ts"
import { isNightly } from "../../../support/requires.ts"
import { seed } from "../../../support/seed.ts"
import { type PoolDraft, ranges, type ServiceManifest, type Step, tellStory, toPoolManifest } from "./story.ts"

const test = ava.serial
type Shown = Readonly<Record<string, readonly string[]>>

/** A controller, and the objects that kubectl would have left in its cluster. */
async function startCluster(t: ExecutionContext) {
  const running = await startSimulatedController(t, {}, 1_000 * claimMs)
  const { api, store, advance, environment } = running
  // As with a real API server, the controller decides faster than it writes.
  api.beforeWrite = () => running.sleep(10)
  const pools: Record<string, PoolDraft> = {}
  const manifests = new Map<string, ServiceManifest>()

  function applyService(next: ServiceManifest): void {
    const parsed = parseService(next as JsonObject)
    const present = api.services.get(parsed.key)
    const dropped = Object.keys((present && manifests.get(parsed.key)?.metadata.annotations) ?? {})
    const kept = Object.entries(present?.annotations ?? {}).filter(([key]) => !dropped.includes(key))
    const annotations = { ...Object.fromEntries(kept), ...parsed.annotations }
    const { conditions, createdAtMs = environment.clock.wallMs() } = present ?? {}
    api.putService(omitUndefined<ParsedService>({ ...parsed, uid: "uid", annotations, conditions, createdAtMs }))
    manifests.set(parsed.key, next)
  }

  function toObject({ key, uid, annotations, ingress, conditions = {}, createdAtMs = 0 }: ParsedService): JsonObject {
    const object = applied(manifests.get(key) ?? {}) as ServiceManifest
    const { "kubectl.kubernetes.io/last-applied-configuration": last } = object.metadata.annotations
    const metadata = {
      ...object.metadata,
      uid,
      creationTimestamp: new Date(createdAtMs).toISOString(),
      annotations: { ...annotations, "kubectl.kubernetes.io/last-applied-configuration": last },
    }
    const list = Object.entries(conditions).map(([type, condition]) => ({ type, ...condition }))
    return { ...object, metadata, status: { loadBalancer: { ingress }, conditions: list } }
  }

  return {
    api,
    pools,
    show: (): Shown =>
      Object.fromEntries([...api.services].map(([key, one]) => [key, one.ingress.map(({ ip }) => ip)])),

    plan(object: JsonObject) {
      const metadata = { name: "troupe-address-retention", namespace: options.installNamespace }
      const objects = set(
        { ...node("n1"), spec: { podCIDRs: ["10.244.0.0/24", "fd00:244::/64"] } },
        ...Object.entries(pools).map(([name, draft]) => applied(toPoolManifest(name, draft))),
        ...api.services.values().map(toObject),
        { apiVersion: "v1", kind: "ConfigMap", metadata, data: store.stored?.data ?? {} },
      )
      return planChanges(objects, [manifest(object)], { ...options, nowMs: environment.clock.wallMs() })
    },

    /** Returns after a grace, which a plan waits for too. */
    async take(step: Step) {
      if (step.kind === "service") applyService(step.manifest)
      else if (step.kind === "pool") running.pools(Object.assign(pools, { [step.name]: step.draft }))
      else if (step.kind === "delete") api.deleteService(step.key)
      else if (step.kind === "restart") await running.restart()
      else if (step.kind === "import") {
        const assignments = `${store.stored?.data["assignments"] ?? ""}${step.key} ${step.address}\n`
        store.replace({ ...store.stored?.data, assignments })
      } else await advance(claimMs)
      await advance(graceMs + 5_000)
    },

    /** An import changes no Service that is known. */
    knows: (key: string) => api.services.has(key) || store.stored?.data["assignments"]?.includes(key) === true,
    describeRecords: () => JSON.stringify({ ...store.stored?.data, history: undefined }),
  }
}

type Cluster = Awaited<ReturnType<typeof startCluster>>

const getAnnotation = ({ api }: Cluster, key: string, name: string) => api.services.get(key)?.annotations[name] ?? ""
const findPool = (pools: Cluster["pools"], address: string) =>
  Object.entries(pools).find(([, { addresses }]) => addresses.some((range) => ranges[range]?.includes(address)))
const listReservations = ({ pools }: Cluster) =>
  Object.values(pools).flatMap(({ marks }) => marks["reservations"]?.split(",") ?? [])

/** Knows only what an observer sees, and shares no rule with the allocator. */
class Observer {
  readonly faults: string[] = []
  readonly counts = { moves: 0, free: 0, reused: 0 }
  /** `KEY=ADDRESS` for each address that a Service has had, or that an import or a note says it had. */
  readonly #former = new Set<string>()
  /** The addresses that a Service has had or is awaited at. */
  readonly #used = new Set<string>()
  readonly #cluster: Cluster

  constructor(cluster: Cluster) {
    this.#cluster = cluster
  }

  check(step: Step, before: Shown, oldPools: Cluster["pools"]): void {
    const after = this.#cluster.show()
    const edited = step.kind === "service" ? `default/${step.manifest.metadata.name}` : undefined
    const note = step.kind === "service" ? step.manifest.metadata.annotations["troupe.dev/last-addresses"] : undefined
    if (note !== undefined) this.#former.add(note.replace(" ", "="))
    if (step.kind === "import") this.#remember(step.key, step.address)
    for (const [key, addresses] of Object.entries(after)) {
      const gained = addresses.filter((address) => !before[key]?.includes(address))
      const lost = before[key]?.filter((address) => !addresses.includes(address)) ?? []
      const requested = getAnnotation(this.#cluster, key, "metallb.io/loadBalancerIPs")
      const own = [...lost.map((address) => findPool(oldPools, address)), findPool(this.#cluster.pools, requested)]
      const isPoolEdited = step.kind === "pool" && own.some((pool) => pool?.[0] === step.name)
      if (lost.length > 0) this.counts.moves++
      if (lost.length > 0 && key !== edited && !isPoolEdited && !gained.some((address) => this.#wishes(key, address)))
        this.faults.push(`${key} has lost ${lost.join()} without a cause`)
      for (const address of gained) this.#checkGain(key, address, after)
    }
    for (const [key, addresses] of Object.entries(after)) for (const address of addresses) this.#remember(key, address)
  }

  #remember(key: string, address: string): void {
    this.#former.add(`${key}=${address}`)
    this.#used.add(address)
  }

  #wishes(key: string, address: string): boolean {
    const requests = ["metallb.io/loadBalancerIPs", "troupe.dev/additional-ips"]
    return (
      requests.some((name) => getAnnotation(this.#cluster, key, name) === address) ||
      getAnnotation(this.#cluster, key, "metallb.io/address-pool") === findPool(this.#cluster.pools, address)?.[0] ||
      this.#claims(key, address)
    )
  }

  #claims = (key: string, address: string) =>
    this.#former.has(`${key}=${address}`) || listReservations(this.#cluster).includes(`${key}=${address}`)

  #checkGain(key: string, address: string, after: Shown): void {
    const cluster = this.#cluster
    const sharers = Object.keys(after).filter((other) => after[other]?.includes(address))
    const ports = new Set(sharers.map((other) => cluster.api.services.get(other)?.ports[0]?.port))
    const hasKeys = sharers.every((other) => getAnnotation(cluster, other, "metallb.io/allow-shared-ip") !== "")
    if (sharers.length > 1 && (!hasKeys || ports.size < sharers.length))
      this.faults.push(`${sharers.join(" and ")} have ${address}`)

    const requests = ["metallb.io/loadBalancerIPs", "troupe.dev/additional-ips"]
    const isNamed = requests.some((name) => getAnnotation(cluster, key, name) === address)
    if (sharers.length > 1 || isNamed || this.#claims(key, address)) return
    this.counts.free++
    if (!this.#used.has(address)) return
    this.counts.reused++
    const [, pool] = findPool(cluster.pools, address) ?? []
    const spoken = [
      pool?.marks["exclude"],
      getAnnotation(cluster, key, "troupe.dev/additional-ips"),
      ...Object.values(after).flat(),
    ]
    const unused = pool?.addresses
      .flatMap((range) => ranges[range] ?? [])
      .filter(
        (other) => other.includes(":") === address.includes(":") && !this.#used.has(other) && !spoken.includes(other),
      )
      .find((other) => !listReservations(cluster).some((entry) => entry.endsWith(`=${other}`)))
    if (unused !== undefined) this.faults.push(`${key} got ${address}, which was left, although ${unused} is unused`)
  }
}

// With the seed 1, the later rounds have a grace beside a waiting Service, a sharer's claim, and two claims of one Service.
const rare = [21, 31, 72, 148, 178, 224, 232]
const rounds = [...new Set([...Array(isNightly ? 300 : 12).keys(), ...rare])]
const totals = { moves: 0, free: 0, reused: 0, planned: 0 }

for (const round of rounds)
  test(`no address is given twice, moved without a cause or reused early, and the plan is right, round ${round}`, async (t) => {
    const cluster = await startCluster(t)
    const observer = new Observer(cluster)
    const told: string[] = []
    for (const step of tellStory(seed * 1_000 + round, 40)) {
      if (step.kind === "import" && cluster.knows(step.key)) continue
      const records = cluster.describeRecords()
      const [before, oldPools] = [cluster.show(), { ...cluster.pools }]
      const object =
        step.kind === "service" ? step.manifest : step.kind === "pool" && toPoolManifest(step.name, step.draft)
      const plan = object && cluster.plan(object)
      await cluster.take(step)
      observer.check(step, before, oldPools)
      const after = cluster.show()
      told.push(
        `${JSON.stringify(step.kind === "service" ? step.manifest.metadata : step)}\n   ${JSON.stringify(after)}`,
      )
      const story = `seed ${seed}\n${told.join("\n")}\nThe records before the last step: ${records}`
      t.deepEqual(observer.faults, [], story)
      if (!plan) continue
      const planned = plan.services.map(({ service, addresses }) => [service, addresses.after])
      t.deepEqual(after, { ...before, ...Object.fromEntries(planned) }, story)
      totals.planned += planned.length
    }
    for (const name of ["moves", "free", "reused"] as const) totals[name] += observer.counts[name]
  })

test("the stories have put each promise to the test", (t) => {
  t.log(totals)
  t.true(Object.values(totals).every((count) => count >= rounds.length))
})
