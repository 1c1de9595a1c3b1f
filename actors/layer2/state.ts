import type { CancelFunction, NetworkInterface } from "../../common/host-network.ts"
import type { Layer2FailoverCounters, NodeNamesByHeartbeatState } from "../../cluster/liveness/state.ts"
import type { Ip } from "../../protocols/ip.ts"
import type { VersionedMapReplica } from "../../supervision/desired-state.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { NodeWideArpNdpFrameCounter } from "./counts.ts"
import type { IpHandoverProgress } from "./handing-over.ts"
import type { Layer2InterfaceActorMessage, InterfaceArpNdpSettings } from "./interface.ts"
import type {
  ArpNdpResponderIpEntry,
  IpFailoverOrConflictMessage,
  SettingsForAllLayer2Interfaces,
  NodeHeartbeatReport,
  Layer2StatusReport,
  Layer2FailureDetectionConfig,
} from "./messages.ts"
import type { ArpNdpSupportOfNetworkInterface } from "./selection.ts"
import type { StateSharedByLayer2Interfaces } from "./node-resources.ts"
import type { NodeFailureDetectorReport } from "./watch.ts"

/** An interface that answers ARP or NDP, and its actor. */
export interface ArpNdpInterface {
  readonly child: ActorRef<Layer2InterfaceActorMessage>
  readonly link: NetworkInterface
  readonly arp: boolean
  readonly ndp: boolean
}

/** The state of the root actor of the layer 2 thread. */
export interface Layer2ThreadState {
  readonly useOf: (link: NetworkInterface) => ArpNdpSupportOfNetworkInterface
  readonly resources: StateSharedByLayer2Interfaces
  readonly settingsOf: (name: string) => InterfaceArpNdpSettings
  readonly stopWatching: CancelFunction | undefined
  readonly table: VersionedMapReplica<SettingsForAllLayer2Interfaces, Ip, ArpNdpResponderIpEntry>
  /**
   * The addresses that this node had taken over from failed nodes before this thread restarted. The takeovers are
   * resumed.
   */
  readonly takenBefore: ReadonlySet<Ip> | undefined
  /** The names of the interfaces that run a failure detection actor. */
  readonly watching: Set<string>
  /**
   * This node's own MAC addresses: those of the interfaces that answer ARP or NDP, and those of all bond and bridge ports. All
   * interface actors share this set.
   */
  readonly ownMacs: Set<string>
  readonly livenessConfig: Layer2FailureDetectionConfig | undefined
  readonly isLeaving: boolean
  /** Interfaces that are administratively down or have no carrier. */
  readonly down: readonly NetworkInterface[]
  readonly present: readonly string[]
  readonly masters: ReadonlyMap<string, string>
  readonly answering: ReadonlyMap<string, ArpNdpInterface>
  /** The MAC addresses of the interfaces that answer ARP or NDP. `listLayer2InterfaceMacs` defines the order. */
  readonly macs: readonly string[]
  readonly scannedMs: number
  readonly totals: NodeWideArpNdpFrameCounter
  readonly livenessTotals: Layer2FailoverCounters
  /** The latest report from each interface's failure detection actor, keyed by interface name. */
  readonly watchReports: ReadonlyMap<
    string,
    Pick<NodeFailureDetectorReport, "overrides" | "reachability" | "heartbeats">
  >
  readonly reportedMs: number
  readonly subscribers: readonly ActorRef<Layer2StatusReport>[]
  readonly eventSubscriber: ActorRef<IpFailoverOrConflictMessage> | undefined
  /** For each interface name, the nodes that this node monitors with heartbeats on that interface. */
  readonly monitoredNodes: ReadonlyMap<string, NodeNamesByHeartbeatState>
  /** The actor that receives reports on which nodes answer this node's heartbeats. */
  readonly nodeWatch: ActorRef<NodeHeartbeatReport> | undefined
  readonly handingOver: IpHandoverProgress | undefined
}
