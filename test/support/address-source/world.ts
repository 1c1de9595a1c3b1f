import { sourceAgentActor } from "../../../actors/address-source/agent.ts"
import { listenerActor } from "../../../actors/address-source/listener.ts"
import { poolKeeperActor } from "../../../actors/address-source/pool-keeper.ts"
import { controllerActor } from "../../../actors/controller.ts"
import { err, ok } from "../../../common/result.ts"
import type { SourceObject, SourceSpec } from "../../../config/address-source/source.ts"
import type { SourceStore, StoredPool } from "../../../config/address-source/store.ts"
import type { ParsedService } from "../../../config/objects.ts"
import type { Ip } from "../../../protocols/ip.ts"
import type { Simulator } from "../../../supervision/simulator/environment.ts"
import { type ActorSystem, startActorSystem } from "../../../supervision/system.ts"
import { MemoryClusterApi } from "../memory-cluster-api.ts"
import { MemoryConfigMap } from "../memory-config-map.ts"
import { service } from "../service.ts"
import { recordingLog } from "../supervision/harness.ts"

/** A controller and three speakers' agents on the simulator's segment, with the AddressSource `lan`. */
export class SourceCluster {
  readonly api = new MemoryClusterApi()
  readonly exchange = new MemoryConfigMap()
  readonly retention = new MemoryConfigMap()
  readonly log = recordingLog()
  readonly speakers = new Set<string>()
  readonly crashes: unknown[] = []
  readonly nodes: readonly string[]
  controller: ActorSystem
  source: SourceObject | undefined
  isApiDown = false
  isGossipDown = false
  /** How far the controller's wall clock is ahead of the speakers'. */
  skewMs = 0
  readonly #sim: Simulator
  readonly #id: number
  readonly #namespace: string
  #onChange: (count: number) => void = () => undefined

  constructor(sim: Simulator, spec: SourceSpec, id = 1, namespace = "metallb-system") {
    this.#namespace = namespace
    this.#sim = sim
    this.#id = id
    this.nodes = [1, 2, 3].map((n) => `node-${id}${n}`)
    const nodes = this.nodes.map((name) => ({
      name,
      labels: {},
      networkUnavailable: false,
      internalIPs: [toAddress(name)],
    }))
    this.api.configure({ nodes })
    this.source = { name: "lan", spec, status: {} }
    this.controller = this.startController()
    for (const name of this.nodes) this.startSpeaker(name)
  }

  get status() {
    return this.source?.status ?? {}
  }

  get pool(): StoredPool | undefined {
    return this.api.configuration.pools.find(({ name }) => name === "lan")
  }

  /** Returns the status and the reason of a condition, such as `False NoOffer`, and then its message. */
  condition(type: string): string {
    const found = this.status.conditions?.find((condition) => condition.type === type)
    return `${found?.status} ${found?.reason} ${found?.message}`
  }

  addresses = () =>
    Object.fromEntries(
      this.api.services.values().map(({ name, ingress }) => [name, ingress.map(({ ip }) => ip).join()]),
    )
  add = (name: string, fields: Partial<ParsedService> = {}) => this.api.putService(service(`ns/${name}`, fields))

  setSource(source: SourceObject | undefined): void {
    this.source = source
    this.#onChange(source ? 1 : 0)
  }

  edit = (spec: SourceSpec) => this.setSource({ name: "lan", spec, status: this.status })

  setApiDown(isDown: boolean): void {
    this.isApiDown = isDown
    for (const store of [this.exchange, this.retention]) store.failure = isDown ? "down" : undefined
  }

  startController(): ActorSystem {
    const { api, exchange, retention } = this
    const system = this.#boot(`controller-${this.#id}`, `10.9.0.${this.#id}` as Ip, () => this.skewMs)

    const store: SourceStore = {
      watch: (onChange) => {
        this.#onChange = onChange
        onChange(this.source ? 1 : 0)
        return { stop: async () => undefined }
      },
      read: async () =>
        this.isApiDown
          ? err("down")
          : ok({
              sources: [this.source ?? []].flat(),
              pools: api.configuration.pools,
              clusterId: `cluster-${this.#id}`,
              namespace: this.#namespace,
            }),
      writePool: async (pool) =>
        ok(api.configure({ pools: [...api.configuration.pools.filter(({ name }) => name !== pool.name), pool] })),
      writeStatus: async (_, status) => ok(this.setSource(this.source && { ...this.source, status })),
    }

    system.spawn({
      id: "controller",
      actor: controllerActor,
      config: { api, retention: { durationMs: 600_000, store: retention } },
    })
    system.spawn({
      id: "sources",
      actor: poolKeeperActor,
      config: { api, store, exchange, retention, loadBalancerClass: "", isLeader: () => true },
    })
    return (this.controller = system)
  }

  killController = () => this.#sim.network.kill(`controller-${this.#id}`)

  startSpeaker(nodeName: string, address = toAddress(nodeName)): void {
    this.speakers.add(nodeName)
    const listener = { kind: "inline", actor: listenerActor, config: {} } as const
    const config = {
      nodeName,
      api: this.api,
      store: this.exchange,
      listener,
      listSpeakers: async () => (this.isGossipDown ? [nodeName] : [...this.speakers]),
    }
    this.#boot(nodeName, address).spawn({ id: "sources", actor: sourceAgentActor, config })
  }

  killSpeaker(nodeName: string): void {
    this.speakers.delete(nodeName)
    this.#sim.network.kill(nodeName)
  }

  #boot(name: string, address: Ip, getSkewMs = () => 0) {
    const host = this.#sim.environment(name, { addresses: [address] })
    const environment = { ...host, clock: { ...host.clock, wallMs: () => host.clock.wallMs() + getSkewMs() } }
    return startActorSystem({ name, environment, log: this.log, crashed: (...crash) => void this.crashes.push(crash) })
  }
}

const toAddress = (node: string) => `192.0.2.${node.slice(-2)}` as Ip
