// Runs a speaker with many Services: `node speaker.ts NODE ADDRESSES`. It has the daemon's gossip and layer 2 threads, and an
// in-memory Kubernetes API. NODE is node-1, node-2 or node-3 of a lab. It exits when standard input ends.
import type { Log } from "../../../common/log.ts"
import type { Layer2ThreadConfig } from "../../../daemon/threads/layer2.ts"
import type { GossipThreadConfig } from "../../../daemon/threads/gossip.ts"
import { speakerActor } from "../../../actors/speaker.ts"
import type { BgpCommand } from "../../../actors/session/messages.ts"
import { nodeMetaVersion } from "../../../cluster/node-meta.ts"
import { createDescriptorTable } from "../../../io/descriptors.ts"
import { createLabLayout } from "../../../command/lab/layout.ts"
import type { Actor } from "../../../supervision/actor.ts"
import { createRealEnvironment } from "../../../supervision/real-environment.ts"
import { startActorSystem } from "../../../supervision/system.ts"
import { ip, node } from "../../support/announcer/objects.ts"
import { pods, put } from "../../support/speaker/harness.ts"
import { l2Named, nothing, poolNamed } from "../../support/configuration.ts"
import { MemoryClusterApi } from "../../support/memory-cluster-api.ts"
import { addressesLedBy, network } from "./plan.ts"

const [name = "", count = "1"] = process.argv.slice(2)
const { nodes } = createLabLayout("addresses", 3)
const address = nodes.find((each) => each.name === name)?.address ?? ""
const cluster = new MemoryClusterApi()
for (const each of nodes) cluster.putNode(node(each.name, { internalIPs: [ip(each.address)] }))
cluster.configure({
  ...nothing,
  pools: [poolNamed("first", { addresses: [network] })],
  l2Advertisements: [l2Named("l2", {})],
})
cluster.putSpeakerPods(pods(...nodes.map((each) => each.address)))
for (const [i, each] of addressesLedBy("node-1", "node-2", Number(count)).entries()) put(cluster, `web-${i}`, each)

const silent = (): void => {}
const logAt = (level: string) => (message: string, fields?: Readonly<Record<string, unknown>>) =>
  process.stderr.write(`${JSON.stringify({ level, message, ...fields })}\n`)
const log: Log = { debug: silent, info: silent, warn: silent, error: logAt("error") }
const idle: Actor<unknown, unknown, BgpCommand> = { kind: "idle", start() {}, receive() {} }
const thread = (file: string, config: unknown) =>
  ({ kind: "module", url: new URL(`../../../daemon/threads/${file}`, import.meta.url).href, config }) as const
const gossip: GossipThreadConfig = {
  logLevel: "error",
  name,
  bindAddress: address,
  bindPort: 7946,
  profile: "lan",
  isSilentUntilPeers: true,
  nodeMeta: { version: nodeMetaVersion, macs: [] },
}
const layer2: Layer2ThreadConfig = {
  logLevel: "error",
  descriptors: createDescriptorTable(),
  excludeInterfaces: "^lo$",
}
startActorSystem({ name, environment: createRealEnvironment(), log }).spawn({
  id: "speaker",
  actor: speakerActor,
  config: {
    nodeName: name,
    api: cluster,
    memberlistLabels: "component=speaker",
    livenessConfig: { liveness: true, conflictPolicy: "defend", detectionMs: 1500, restartMs: 60_000 },
    threads: {
      gossip: thread("gossip.ts", gossip),
      layer2: thread("layer2.ts", layer2),
      bgp: { kind: "inline", actor: idle, config: undefined },
    },
  },
})
process.stdin.resume()
process.stdin.on("end", () => process.exit(0))
