import { sourceAgentActor } from "../actors/address-source/agent.ts"
import type { SpeakerStatus } from "../actors/announcer/messages.ts"
import { sourceConfigMap } from "../config/address-source/exchange.ts"
import type { ClusterApi } from "../config/cluster-api.ts"
import { createDescriptorTable } from "../io/descriptors.ts"
import type { ApiClient } from "../kubernetes/client/connection/api-client.ts"
import { openConfigMapStore } from "../kubernetes/client/writers/config-map-store.ts"
import type { ActorSystem } from "../supervision/system.ts"
import type { DaemonContext } from "./context.ts"
import type { SpeakerFlags } from "./flags/daemon.ts"
import type { PacketThreadConfig } from "./threads/packet-thread.ts"
import { getThreadModule } from "./threads/thread.ts"

/** Starts the speaker's part of `--address-sources`. Without that flag, this module is not loaded. */
export function startSourceAgent(
  system: ActorSystem,
  { cluster, api }: { readonly cluster: ApiClient; readonly api: ClusterApi },
  { flags, namespace, log, logLevel }: DaemonContext<SpeakerFlags>,
  queryStatus: () => Promise<SpeakerStatus | undefined>,
): void {
  const thread: PacketThreadConfig = { logLevel, descriptors: createDescriptorTable() }
  system.spawn({
    id: "address-sources",
    actor: sourceAgentActor,
    config: {
      nodeName: flags.text("node-name"),
      api,
      store: openConfigMapStore(cluster, namespace, sourceConfigMap, log),
      listener: { kind: "module", url: getThreadModule("address-source"), config: thread },
      async listSpeakers() {
        const gossip = (await queryStatus())?.gossip ?? "unknown"
        if (gossip === "off") return "all"
        return gossip !== "unknown" && gossip.settled ? gossip.speakers : undefined
      },
    },
  })
}
