import { randomInt } from "node:crypto"
import { setTimeout } from "node:timers/promises"
import type { IpAndPort } from "../../common/host-network.ts"
import { formatMac } from "../../protocols/ethernet/mac.ts"
import type { Environment, SocketApi } from "../../supervision/environment.ts"
import { simulate } from "../../supervision/simulator/environment.ts"
import type { LabClient } from "../client.ts"
import { gossipPort, type Host, type LabLayout } from "../layout.ts"
import type { LabNetwork } from "../network.ts"
import { getClientInterface, createSimulatedClient } from "./client.ts"

const tickMs = 5
/**
 * The maximum advance of the simulated clock in one step. If the process is paused for longer, for example by Ctrl-Z, the
 * simulation does not catch up with real time.
 */
const maxCatchUpMs = 1_000

/** A lab network that runs in the network simulator instead of network namespaces. The simulated clock follows real time. */
export class SimulatedNetwork implements LabNetwork {
  readonly kind = "simulated"
  readonly macs = new Map<string, string>()
  readonly client: LabClient
  readonly #simulator = simulate(randomInt(2 ** 31), { maxSteps: Number.POSITIVE_INFINITY })
  readonly #layout: LabLayout
  /** The IPv4 addresses of the nodes whose link was taken down by fault injection. */
  readonly #cutLinks = new Set<string>()
  readonly #cutGossip = new Set<string>()
  readonly #clock: Promise<void>
  #isStopped = false

  constructor(layout: LabLayout) {
    this.#layout = layout
    for (const node of layout.nodes) this.macs.set(formatMac(getClientInterface(this.boot(node)).mac), node.name)
    this.client = createSimulatedClient(this.boot(layout.client), layout.client, this.macs)
    this.#clock = this.#followRealTime()
  }

  /** Boots a simulated host, and returns the clock, timers and sockets for a new process on that host. */
  boot(host: Host): Environment {
    const linkLocal = host.address6.replace(/^.*::/, "fe80::")
    const environment = this.#simulator.environment(host.name, { addresses: [host.address, host.address6, linkLocal] })
    if (this.#cutLinks.has(host.address)) this.#simulator.network.setLink(host.name, "eth0", false)
    return {
      ...environment,
      clock: { ...environment.clock, wallMs: () => Date.now() },
      network: this.#filterGossip(host, environment.network),
    }
  }

  /** Ends the host's process as SIGKILL would. Its kernel keeps running. */
  killProcess({ name }: Host): void {
    this.#simulator.network.killProcess(name)
  }

  async cutLink({ name, address }: Host, isCut: boolean): Promise<void> {
    const { network } = this.#simulator
    this.#cutLinks[isCut ? "add" : "delete"](address)
    network.setLink(name, "eth0", !isCut)
    if (isCut) network.partition(name)
    else network.heal(name)
  }

  async cutGossip({ address }: Host, isCut: boolean): Promise<void> {
    this.#cutGossip[isCut ? "add" : "delete"](address)
  }

  stop(): Promise<void> {
    this.#isStopped = true
    return this.#clock
  }

  async #followRealTime(): Promise<void> {
    let lastMs = performance.now()
    while (!this.#isStopped) {
      await setTimeout(tickMs)
      const nowMs = performance.now()
      await this.#simulator.runFor(Math.min(nowMs - lastMs, maxCatchUpMs))
      lastMs = nowMs
    }
  }

  /** Wraps a host's sockets so that blocked gossip traffic is sent to an unused address, where it is lost. */
  #filterGossip(host: Host, network: SocketApi): SocketApi {
    const route = <T extends IpAndPort>(to: T): T =>
      to.port === gossipPort && (this.#cutGossip.has(host.address) || this.#cutGossip.has(to.address))
        ? { ...to, address: this.#layout.switch.address }
        : to
    return {
      ...network,
      connectTcp: (to, on) => network.connectTcp(route(to), on),
      async openUdp(at, on) {
        const port = await network.openUdp(at, on)
        if (!port.ok) return port
        return { ok: true, value: { ...port.value, send: (bytes, to) => port.value.send(bytes, route(to)) } }
      },
    }
  }
}
