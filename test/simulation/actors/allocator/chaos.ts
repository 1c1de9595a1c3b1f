import type { AllocatorMessage, AllocatorMetrics } from "../../../../actors/allocator/messages.ts"
import { controllerActor } from "../../../../actors/controller.ts"
import { omitUndefined } from "../../../../common/omit-undefined.ts"
import type { ClusterApi, ClusterHandlers, WatchSelection, WriteOutcome } from "../../../../config/cluster-api.ts"
import type { ConfigMapStore } from "../../../../config/config-map-store.ts"
import type { ParsedService } from "../../../../config/objects.ts"
import { restrictStore, restrictToLeader } from "../../../../daemon/leadership.ts"
import type { Environment } from "../../../../supervision/environment.ts"
import type { ActorTreeNode } from "../../../../supervision/introspection.ts"
import { simulate } from "../../../../supervision/simulator/environment.ts"
import { type ActorSystem, createActorRef, startActorSystem } from "../../../../supervision/system.ts"
import { AddressChecker } from "../../../support/allocator/address-checker.ts"
import { chooseKey, choosePools, chooseWish, type Dice, privateLabels } from "../../../support/allocator/workload.ts"
import { MemoryClusterApi } from "../../../support/memory-cluster-api.ts"
import { MemoryConfigMap } from "../../../support/memory-config-map.ts"
import { poolResourcesOf } from "../../../support/pools.ts"
import { dualStack, service } from "../../../support/service.ts"
import { recordingLog } from "../../../support/supervision/harness.ts"

interface World {
  readonly api: MemoryClusterApi
  readonly store: MemoryConfigMap
  readonly environment: Environment
  readonly dice: Dice
  /** The UIDs of the Services whose status cannot be written. */
  readonly unwritable: Set<string>
  isFaulty: boolean
  /** How long the API server needs for each write. */
  writeMs: number
}

/** A controller behind a bad network. While it is paused, it receives nothing, and its writes stay on their way. */
class Leader {
  readonly system: ActorSystem
  isLeading = true
  #resumed: Promise<void> = Promise.resolve()
  readonly #world: World

  constructor(world: World, environment: Environment) {
    this.#world = world
    const api: ClusterApi = {
      ...restrictToLeader(world.api, { role: () => "leader", mayWrite: async () => true }),
      watch: (selection, on) => this.#watch(selection, on),
      writeServiceStatus: (write) => this.#write(() => world.api.writeServiceStatus(write)),
    }
    const store: ConfigMapStore = {
      patch: world.store.patch,
      watch: (onChange) => world.store.watch(onChange),
      read: () => this.#resumed.then(() => world.store.read()),
      apply: (...request) => this.#resumed.then(() => world.store.apply(...request)),
    }
    const mayWrite = async () => this.isLeading
    this.system = startActorSystem({ name: "controller", environment, log: recordingLog() })
    this.system.spawn({
      id: "controller",
      actor: controllerActor,
      config: {
        api: restrictToLeader(api, { role: () => (this.isLeading ? "leader" : "standby"), mayWrite }),
        retention: { durationMs: 3_600_000, store: restrictStore(store, mayWrite) },
        hasPredecessor: () => true,
        renewLease: () => this.#sleep(world.writeMs),
      },
    })
  }

  /** Loses the Lease, and notices that only after `ms`. */
  depose(ms: number): void {
    this.isLeading = false
    this.#resumed = this.#sleep(ms)
    void this.#resumed.then(() => this.system.stop())
  }

  #sleep = (ms: number) => new Promise<void>((resolve) => void this.#world.environment.timers.after(ms, resolve))

  #delay(): Promise<void> {
    const { isFaulty, dice } = this.#world
    return this.#sleep(isFaulty && dice(12) === 0 ? dice(1_500) : dice(10)).then(() => this.#resumed)
  }

  /** Delays the events of each kind in order. Services and pools have separate watches. */
  #watch(selection: WatchSelection, on: ClusterHandlers): { stop(): void } {
    let [services, pools, isStopped] = [Promise.resolve(), Promise.resolve(), false]
    const after = async (previous: Promise<unknown>, deliver: () => void) => {
      await Promise.all([previous, this.#delay()])
      if (!isStopped) deliver()
    }
    const watch = this.#world.api.watch(selection, {
      service: (key, value) => void (services = after(services, () => on.service?.(key, value))),
      configuration: (resources) => void (pools = after(pools, () => on.configuration?.(resources))),
      synced: () => void (services = pools = after(Promise.all([services, pools]), () => on.synced())),
    })
    return {
      stop() {
        isStopped = true
        watch.stop()
      },
    }
  }

  async #write(send: () => Promise<WriteOutcome>): Promise<WriteOutcome> {
    const { isFaulty, dice } = this.#world
    const fault = isFaulty ? (["refused", "late", "unanswered"] as const)[dice(20)] : undefined
    await this.#delay()
    await this.#sleep(this.#world.writeMs)
    if (fault === "late") void this.#sleep(dice(6_000)).then(send)
    const outcome = fault === undefined || fault === "unanswered" ? await send() : undefined
    await this.#delay()
    if (fault === "refused") return { kind: "failed", message: fault }
    return outcome && fault === undefined ? outcome : { kind: "failed", message: "timeout", isOutage: true }
  }
}

const listPaths = (node: ActorTreeNode): string[] => [node.path, ...node.children.flatMap(listPaths)]

function changeService({ api, dice, unwritable }: World): void {
  const key = chooseKey(dice)
  const present = api.services.get(key)
  const { port, ...wish } = chooseWish(dice)
  const spec = { ...wish, ports: [{ protocol: "TCP", port }] }
  if (present === undefined)
    return api.putService(service(key, { ...spec, ...(dice(6) === 0 && !spec.loadBalancerIP && dualStack) }))
  const choice = dice(20)
  if (choice < 8) api.deleteService(key)
  else if (choice < 11) api.changeService(key, { labels: { roll: String(dice(1_000)) } })
  else if (choice < 12) unwritable.add(present.uid)
  else api.putService(omitUndefined<ParsedService>({ ...present, loadBalancerIP: undefined, ...spec }))
}

function addNamespace({ api }: World, name: string, labels = {}): void {
  api.configure({ namespaces: [...api.configuration.namespaces, { name, labels }] })
}

/** Plays Service churn with crashing actors, slow, late, lost and failing writes, stale watches and paused leaders. */
export async function playChaos(seed: number): Promise<AddressChecker> {
  const simulator = simulate(seed)
  const environment = simulator.environment("cluster")
  const dice: Dice = (limit) => environment.random.u32() % limit
  const [api, store] = [new MemoryClusterApi(), new MemoryConfigMap()]
  const world: World = { api, store, environment, dice, unwritable: new Set(), isFaulty: true, writeMs: 0 }
  const checker = new AddressChecker(() => store.stored?.data["assignments"] ?? "")
  api.onService = (key, value) => checker.observe(key, value)
  api.beforeWrite = ({ uid }) => (world.unwritable.has(uid) ? { kind: "failed", message: "too large" } : undefined)
  api.configure({ pools: poolResourcesOf(choosePools(dice)) })
  for (const name of ["tenant-0", "tenant-1"]) addNamespace(world, name)
  const settle = <T>(promise: Promise<T>) => simulator.settle(promise, { withinMs: 60_000 })
  let leaders = 0
  const startLeader = () => new Leader(world, simulator.environment(`controller-${leaders++}`))
  let leader = startLeader()

  for (let step = 0; step < 200; step++) {
    const choice = dice(100)
    // Every fourth seed has a slow API server in its second half.
    if (step === 100 && seed % 4 === 0) world.writeMs = 2_000 + dice(10_000)
    if (choice < 82) changeService(world)
    else if (choice < 85) {
      addNamespace(world, `private-${step}`, privateLabels)
      api.putService(service(`private-${step}/web`))
    } else if (choice < 91) api.configure({ pools: poolResourcesOf(choosePools(dice)) })
    else if (choice < 96) {
      const paths = listPaths(await settle(leader.system.snapshot())).slice(1)
      await settle(leader.system.kill(paths[dice(paths.length || 1)] ?? "/controller", "chaos"))
    } else {
      leader.depose(dice(6_000))
      leader = startLeader()
    }
    await simulator.runFor([0, dice(20), dice(100), dice(1_500)][dice(4)] ?? 0)
  }

  world.isFaulty = false
  world.unwritable.clear()
  await simulator.runFor(60_000 + 10 * world.writeMs)
  checker.finish(api.configuration.pools.some(({ name }) => name === "flapping"))
  const allocator = createActorRef<AllocatorMessage>("/controller/allocator")
  const metrics = await settle(
    leader.system.ask<AllocatorMessage, AllocatorMetrics>(
      allocator,
      (replyTo) => ({ kind: "metrics", replyTo }),
      5_000,
    ),
  )
  const inUse = metrics.ok ? metrics.value.pools.reduce((sum, pool) => sum + Number(pool.inUse), 0) : undefined
  const shown = new Set([...api.services.values()].flatMap(({ ingress }) => ingress.map(({ ip }) => ip)))
  if (inUse !== shown.size)
    checker.violations.push(`in the end, ${inUse} addresses are in use, but ${shown.size} are shown`)
  const waits = [...api.services.values()].find(
    ({ type, ingress, loadBalancerIP = "" }) =>
      type === "LoadBalancer" &&
      ingress.length === 0 &&
      loadBalancerIP.startsWith("10.0.3.") &&
      !shown.has(loadBalancerIP) &&
      // A new leader cannot tell such records from a backup.
      !checker.awaitable.has(loadBalancerIP),
  )
  if (waits?.clusterIPs.length === 1) checker.violations.push(`in the end, ${waits.key} waits for a free address`)
  await settle(leader.system.stop())
  return checker
}
