import type { DrainingConfig } from "../actors/draining/draining.ts"
import type { SpeakerConfig } from "../actors/speaker.ts"
import { hostNetworkReader } from "../io/host.ts"
import { createRealEnvironment } from "../supervision/real-environment.ts"
import { type ActorSystem, startActorSystem, type SystemOptions } from "../supervision/system.ts"
import { checkBindAddress } from "./bind-address.ts"
import { openKernel } from "./draining.ts"

/** The machine on which a speaker runs: its clock, network and threads. */
export interface Machine {
  startSystem(options: Omit<SystemOptions, "environment">, draining?: DrainingConfig): ActorSystem
  /** Returns how each thread runs here, and leaves out those that cannot. */
  placeThreads(threads: SpeakerConfig["threads"]): SpeakerConfig["threads"]
  /** Returns why gossip cannot listen on this address, or undefined. */
  checkBindAddress(address: string): Promise<string | undefined>
  /** False if it has no kube-proxy and no Pods whose health a speaker could check. */
  readonly hasDataPlane: boolean
}

export const thisMachine: Machine = {
  startSystem(options, draining) {
    const environment = createRealEnvironment({ host: hostNetworkReader, ...openKernel(draining) })
    return startActorSystem({ ...options, environment })
  },
  placeThreads: (threads) => threads,
  checkBindAddress,
  hasDataPlane: true,
}
