import type { LivenessCounts, NodesHeard } from "../../cluster/liveness/state.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { Replica } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { Cancel, NetworkInterface } from "../../supervision/environment.ts"
import type { Totals } from "./counts.ts"
import type { HandingOver } from "./handing-over.ts"
import type { InterfaceMessage, InterfaceSettings } from "./interface.ts"
import type {
  Layer2Address,
  Layer2Happened,
  Layer2Header,
  Layer2NodesHeard,
  Layer2Report,
  Layer2Wire,
} from "./messages.ts"
import type { InterfaceUse } from "./selection.ts"
import type { NodeResources } from "./node-resources.ts"
import type { WatchCounted } from "./watch.ts"

/** An interface that answers, and the actor that does it. */
export interface Answering {
  readonly child: ActorRef<InterfaceMessage>
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
}

export interface Layer2State {
  readonly useOf: (link: NetworkInterface) => InterfaceUse
  readonly resources: NodeResources
  readonly settingsOf: (name: string) => InterfaceSettings
  readonly stopWatching: Cancel | undefined
  readonly table: Replica<Layer2Header, Ip, Layer2Address>
  /** Addresses that the previous thread had taken over. Kept until the next change of the table. */
  readonly takenBefore: ReadonlySet<Ip> | undefined
  /** The interfaces that have a watch. */
  readonly watching: Set<string>
  /** The same as `macs`. The interfaces read this set, so a new link is no message to the others. */
  readonly ownMacs: Set<string>
  readonly wire: Layer2Wire | undefined
  readonly leaving: boolean
  /** Interfaces that are switched off or have no carrier. */
  readonly down: readonly NetworkInterface[]
  readonly present: readonly string[]
  readonly masters: ReadonlyMap<string, string>
  readonly answering: ReadonlyMap<string, Answering>
  /** The MACs of these interfaces, sorted. */
  readonly macs: readonly string[]
  readonly scannedMs: number
  readonly totals: Totals
  readonly wireTotals: LivenessCounts
  /** For each interface what its watch has told last: where answers differ from the table, and which are missing. */
  readonly wired: ReadonlyMap<string, Pick<WatchCounted, "wire" | "unheard" | "heartbeats">>
  readonly reportedMs: number
  readonly subscribers: readonly ActorRef<Layer2Report>[]
  readonly told: ActorRef<Layer2Happened> | undefined
  /** By interface. */
  readonly nodesHeard: ReadonlyMap<string, NodesHeard>
  /** Who is told of them. */
  readonly nodeWatch: ActorRef<Layer2NodesHeard> | undefined
  readonly handingOver: HandingOver | undefined
}
