import { apiGroup } from "../../common/api-group.ts"

// Defines the panels of the Grafana dashboard. `dashboard.ts` converts them to Grafana's JSON.

/** A PromQL query of a Grafana panel. */
interface PanelQuery {
  readonly expr: string
  /** The series name. `{{label}}` is replaced by the label's value. */
  readonly legend: string
}

export interface PanelSpec {
  readonly title: string
  readonly description: string
  /** The panel type: one number per series (`now`), one row per series (`table`), or a time series (`graph`). */
  readonly shows: "now" | "table" | "graph"
  readonly queries: readonly PanelQuery[]
  /** Grafana's name of the unit. */
  readonly unit?: string
  /** If true, the panel shows the whole cluster and ignores the dashboard's `instance` variable. */
  readonly isClusterWide?: boolean
  /** The threshold from which the panel's number is shown in red. */
  readonly redFrom?: number
  /** The threshold below which the panel's number is shown in red. */
  readonly redBelow?: number
  /** The labels that the Grafana panel shows in place of metric values: the first for 0, the second for 1, and so on. */
  readonly valueNames?: readonly string[]
  /** The width of a single-number panel (`shows: "now"`), in Grafana's grid of 24 columns. The default is 8. */
  readonly width?: number
  /** The text that the panel shows if the query returns no series. */
  readonly emptyText?: string
}

export interface DashboardRow {
  readonly title: string
  readonly panels: readonly PanelSpec[]
}

const defineQuery = (expr: string, legend: string): readonly PanelQuery[] => [{ expr, legend }]

export const dashboardRows: readonly DashboardRow[] = [
  {
    title: "Now",
    panels: [
      {
        title: "Services with an address",
        description: "LoadBalancer Services to which the controller has assigned addresses.",
        shows: "now",
        queries: defineQuery('sum by () (troupe_services{state="assigned"})', "assigned"),
        isClusterWide: true,
        emptyText: "No controller metrics",
      },
      {
        title: "Services waiting for an address",
        description:
          "LoadBalancer Services that have no address yet. The normal value is 0. `troupe diagnose` shows why a Service is pending.",
        shows: "now",
        queries: defineQuery('sum by () (troupe_services{state="waiting"})', "waiting"),
        isClusterWide: true,
        redFrom: 1,
        emptyText: "No controller metrics",
      },
      {
        title: "Addresses that no node announces",
        description:
          "Number of Service addresses that clients cannot reach because no node announces them. It should be 0. `troupe explain service NAMESPACE/NAME` shows the reason.",
        shows: "now",
        queries: defineQuery(
          "count by () (troupe_assigned_address unless on (ip) metallb_speaker_announced) or 0 * count by () (troupe_services)",
          "addresses",
        ),
        isClusterWide: true,
        redFrom: 1,
        emptyText: "No controller metrics",
      },
      {
        title: "Pools, used",
        description:
          "The share of each pool's addresses that is assigned. At 100 %, the pool has no address for new Services.",
        shows: "now",
        queries: defineQuery(
          "100 * metallb_allocator_addresses_in_use_total / metallb_allocator_addresses_total",
          "{{pool}}",
        ),
        unit: "percent",
        redFrom: 95,
        isClusterWide: true,
        emptyText: "No pools reported",
        width: 16,
      },
      {
        title: "Drained nodes",
        description: "Drained nodes hand over their addresses to other nodes, and announce no new addresses.",
        shows: "now",
        queries: defineQuery("sum by (instance, cause) (troupe_draining) > 0", "{{instance}}: {{cause}}"),
        valueNames: ["Active", "Drained"],
        emptyText: "None reported",
      },
      {
        title: "BGP sessions",
        description: "`troupe status bgp PEER` shows the last error of a session that is down.",
        shows: "now",
        queries: defineQuery("min by (instance, peer, vrf) (metallb_bgp_session_up)", "{{instance}} → {{peer}}"),
        redBelow: 1,
        valueNames: ["Down", "Established"],
        emptyText: "No BGP sessions reported",
        width: 24,
      },
      {
        title: "BFD sessions",
        description: "A BGPPeer has BFD sessions only if it has a BFD profile.",
        shows: "now",
        queries: defineQuery("min by (instance, peer) (metallb_bfd_session_up)", "{{instance}} → {{peer}}"),
        redBelow: 1,
        valueNames: ["Down", "Up"],
        emptyText: "No BFD sessions reported",
        width: 24,
      },
      {
        title: "Which node announces which address",
        description: "In layer 2 mode, one node announces each address. With BGP, several nodes usually do.",
        shows: "table",
        queries: defineQuery("max by (service, ip, protocol, node) (metallb_speaker_announced)", ""),
      },
    ],
  },
  {
    title: "Layer 2",
    panels: [
      {
        title: "Address takeovers",
        description: "The number of Service addresses that were taken over from an unresponsive node.",
        shows: "graph",
        queries: defineQuery("sum by (reason) (increase(troupe_layer2_takeovers_total[5m]))", "{{reason}}"),
      },
      {
        title: "Address conflicts and split brains",
        description:
          "There should be no address conflicts (a host outside the cluster uses a Service address) and no split brains (two nodes announce one address). The Kubernetes Events addressConflict and splitBrain name the hosts that claim the same address.",
        shows: "graph",
        queries: [
          {
            expr: "sum by () (increase(troupe_layer2_conflicts_total[5m]))",
            legend: "number of address conflicts with hosts outside the cluster",
          },
          { expr: "sum by () (increase(troupe_layer2_split_brains_total[5m]))", legend: "number of split brains" },
        ],
      },
      {
        title: "Missed heartbeats",
        description: "The share of heartbeats between speakers that got no answer in time. A few percent are normal.",
        shows: "graph",
        queries: defineQuery(
          "100 * sum by (instance) (rate(troupe_layer2_probes_missed_total[5m])) / sum by (instance) (rate(troupe_layer2_probes_sent_total[5m]))",
          "{{instance}}",
        ),
        unit: "percent",
      },
      {
        title: "ARP and NDP requests, top 10 addresses",
        description:
          "ARP and NDP requests received per address. The rate includes the speakers' own reachability checks, which add one request per second for each announcing node.",
        shows: "graph",
        queries: defineQuery("topk(10, sum by (ip) (rate(metallb_layer2_requests_received[5m])))", "{{ip}}"),
        unit: "reqps",
      },
      {
        title: "ARP and NDP frames dropped",
        description:
          "ARP and NDP frames that were dropped because they are malformed or have the node's own MAC as their source.",
        shows: "graph",
        queries: defineQuery("sum by (reason) (rate(troupe_layer2_frames_dropped_total[5m]))", "{{reason}}"),
        unit: "pps",
      },
    ],
  },
  {
    title: "BGP",
    panels: [
      {
        title: "Prefixes not sent to a router",
        description:
          "The number of prefixes that a speaker should advertise to a BGP peer but has not sent. It should be 0. `troupe status bgp PEER --routes` names each prefix that was not sent, with the reason.",
        shows: "graph",
        queries: defineQuery(
          "sum by (instance, peer) (metallb_bgp_pending_prefixes_total - metallb_bgp_announced_prefixes_total)",
          "{{instance}} → {{peer}}",
        ),
      },
      {
        title: "UPDATE messages sent",
        description:
          "If the BGP UPDATE rate is high while users change nothing, a Service or its endpoints are flapping.",
        shows: "graph",
        queries: defineQuery("rate(metallb_bgp_updates_total[5m])", "{{instance}} → {{peer}}"),
        unit: "mps",
      },
      {
        title: "BGP sessions lost, per hour",
        description: "`troupe status bgp PEER` shows the last error.",
        shows: "graph",
        queries: defineQuery("increase(troupe_bgp_session_downs_total[1h])", "{{instance}} → {{peer}}"),
      },
      {
        title: "BGP routes imported into the nodes' routing tables",
        description: `Routes are imported only from BGPPeers with the annotation ${apiGroup}/import-prefixes.`,
        shows: "graph",
        queries: defineQuery("sum by (instance) (troupe_kernel_routes)", "{{instance}}"),
      },
    ],
  },
  {
    title: "Controller",
    panels: [
      {
        title: "Work queue latency, 99th percentile",
        description: "How long a changed Service waits until the controller reconciles it.",
        shows: "graph",
        queries: defineQuery(
          "histogram_quantile(0.99, sum by (le, name) (rate(workqueue_queue_duration_seconds_bucket[5m])))",
          "{{name}}",
        ),
        unit: "s",
      },
      {
        title: "Decisions",
        description: "Reconciles by result.",
        shows: "graph",
        queries: defineQuery(
          "sum by (controller, result) (rate(controller_runtime_reconcile_total[5m]))",
          "{{controller}}: {{result}}",
        ),
        unit: "ops",
      },
      {
        title: "API server responses",
        description:
          "API server responses by HTTP status. An occasional 409 is normal. 403 means that a role lacks a permission.",
        shows: "graph",
        queries: defineQuery("sum by (code) (rate(rest_client_requests_total[5m]))", "{{code}}"),
        unit: "reqps",
      },
      {
        title: "Which controller replica is the leader",
        description:
          "The graph shows 1 for the leader, which assigns the addresses. There should be exactly one leader.",
        shows: "graph",
        queries: defineQuery("troupe_leader", "{{instance}}"),
      },
    ],
  },
  {
    title: "Processes",
    panels: [
      {
        title: "Memory",
        description: "Resident memory of each Pod.",
        shows: "graph",
        queries: defineQuery(
          "process_resident_memory_bytes * on (instance) group by (instance) (troupe_actors)",
          "{{instance}}",
        ),
        unit: "bytes",
      },
      {
        title: "CPU",
        description: "Cores used by each Pod.",
        shows: "graph",
        queries: defineQuery(
          "rate(process_cpu_seconds_total[5m]) * on (instance) group by (instance) (troupe_actors)",
          "{{instance}}",
        ),
        unit: "percentunit",
      },
      {
        title: "Event loop lag, 99th percentile",
        description:
          "The event loop lag of each daemon's main thread. It does not delay packets, which other threads handle.",
        shows: "graph",
        queries: defineQuery(
          "nodejs_eventloop_lag_p99_seconds * on (instance) group by (instance) (troupe_actors)",
          "{{instance}}",
        ),
        unit: "s",
      },
      {
        title: "Restarts of crashed actors, per hour",
        description:
          "The number of actors of a controller or speaker that crashed and were restarted. It should be 0. The log of the Pod has the error.",
        shows: "graph",
        queries: defineQuery("increase(troupe_actor_restarts_total[1h])", "{{instance}}"),
      },
      {
        title: "Times that a speaker stalled for over 100 ms, per 10 minutes",
        description:
          "During a stall, the speaker cannot answer ARP or NDP requests. The usual cause is an overloaded node.",
        shows: "graph",
        queries: defineQuery("increase(troupe_layer2_pauses_total[10m])", "{{instance}}"),
      },
    ],
  },
]
