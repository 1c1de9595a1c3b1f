import { sourceAgentActor } from "../actors/address-source/agent.ts"
import { sourceConfigMap } from "../config/address-source/exchange.ts"
import { createDescriptorTable } from "../io/descriptors.ts"
import { openConfigMapStore } from "../kubernetes/client/writers/config-map-store.ts"
import type { Daemon } from "./run.ts"
import { queryStatus } from "./speaker-endpoints.ts"
import type { PacketThreadConfig } from "./threads/packet-thread.ts"
import { getThreadModule } from "./threads/thread.ts"

/** Starts the speaker's part of `--address-sources`. Without that flag, this module is not loaded. */
export function startSourceAgent({ context, system, cluster, api }: Daemon, nodeName: string): void {
  const { namespace, log, logLevel } = context
  const thread: PacketThreadConfig = { logLevel, descriptors: createDescriptorTable() }
  system.spawn({
    id: "address-sources",
    actor: sourceAgentActor,
    config: {
      nodeName,
      api,
      store: openConfigMapStore(cluster, namespace, sourceConfigMap, log),
      listener: { kind: "module", url: getThreadModule("address-source"), config: thread },
      async listSpeakers() {
        const gossip = (await queryStatus(system))?.gossip ?? "unknown"
        if (gossip === "off") return "all"
        return gossip !== "unknown" && gossip.settled ? gossip.speakers : undefined
      },
    },
  })
}
