import { apiGroup } from "../../common/api-group.ts"
import { getCondition, problemsQuery, statusQuery } from "./problems.ts"

// The panels of the Grafana dashboard. `dashboard.ts` converts them to Grafana's JSON.

type Color = "green" | "orange" | "red" | "text"

/** How a number is shown. */
export interface ValueStyle {
  /** The color from each value upwards, in rising order. */
  readonly colors?: readonly (readonly [from: number, color: Color])[]
  /** The text and color that stand for a value. */
  readonly states?: Readonly<Record<string, readonly [text: string, color: Color]>>
}

interface PanelQuery {
  readonly expr: string
  /** The name of the series, in which `{{label}}` is replaced. In a table, the title of the value's column. */
  readonly legend: string
}

interface Column extends ValueStyle {
  readonly title: string
  /** The label that the column shows. If absent, it shows the query whose legend is `title`. */
  readonly label?: string
  readonly widthPixels?: number
}

export interface PanelSpec extends ValueStyle {
  readonly title: string
  readonly description: string
  /** `events` draws counts as bars, and `graph` draws lines. */
  readonly shows: "stat" | "gauges" | "table" | "graph" | "events"
  readonly queries: readonly PanelQuery[]
  /** The columns of a table. Rows are sorted by the first. */
  readonly columns?: readonly Column[]
  /** Grafana's name of the unit. */
  readonly unit?: string
  /** The width in Grafana's grid of 24 columns. The default is 3 for a stat, and otherwise 12. */
  readonly width?: number
  /** The text that the panel shows if there is no series. */
  readonly emptyText?: string
}

export interface DashboardRow {
  readonly title: string
  readonly isCollapsed?: boolean
  readonly panels: readonly PanelSpec[]
}

const query = (expr: string, legend = ""): readonly PanelQuery[] => [{ expr, legend }]

const speakers = 'group by (instance, node) (troupe_speaker_info{node=~"$node"})'
/** Keeps the series of the selected speakers, and adds the label `node`, which a scrape job may lack. */
const withNode = (expr: string) => `(${expr}) * on (instance) group_left (node) ${speakers}`
/** Returns the queries for a metric of each process. */
const perProcess = (expr: string): readonly PanelQuery[] => [
  { expr: `max by (node) (${withNode(expr)})`, legend: "{{node}}" },
  { expr: `max(${expr} and on (instance) troupe_leader)`, legend: "controller" },
]
/** A counter's growth in each step of a graph. `increase` would extrapolate, and draw one event as 1.3. */
const growth = (counter: string) => `clamp_min(${counter} - ${counter} offset $__interval, 0)`
/** Counts series, and gives 0 only if `reporter` shows that there could have been some. */
const countOrZero = (expr: string, reporter: string) => `count(${expr}) or 0 * group(${reporter})`

const members = 'label_replace(troupe_member_up, "node", "$1", "member", "(.*)")'
const missingSpeakers = `min by (node) (${members}) unless on (node) troupe_speaker_info`
const unannounced = getCondition("TroupeAddressNotAnnounced")
const announced = (labels: string) =>
  `(metallb_speaker_announced{${labels}} unless on (service, ip, protocol, node) troupe_blocked_announcement)`
const countAnnounced = (protocol: string) =>
  `count by (node) (group by (node, ip) ${announced(`protocol="${protocol}", node=~"$node"`)}) or 0 * group by (node) (${speakers})`
const perSession = (expr: string) => `max by (node, peer, vrf) (${withNode(expr)})`

const zeroIsGood = (otherwise: Color): ValueStyle => ({
  colors: [
    [0, "green"],
    [1, otherwise],
  ],
})
const sessionColumns: readonly Column[] = [
  { title: "State", states: { 0: ["Down", "red"], 1: ["Up", "green"] }, widthPixels: 90 },
  { title: "Node", label: "node" },
  { title: "Peer", label: "peer" },
  { title: "VRF", label: "vrf", widthPixels: 90 },
]

export const dashboardRows: readonly DashboardRow[] = [
  {
    title: "Now",
    panels: [
      {
        title: "Status",
        description: "The severity of the worst entry under Problems.",
        shows: "stat",
        queries: query(statusQuery),
        states: { 0: ["OK", "green"], 1: ["Warning", "orange"], 2: ["Critical", "red"] },
      },
      {
        title: "Not announced",
        description:
          "Addresses that clients cannot reach, because no node announces them. Services without endpoints do not count.",
        shows: "stat",
        queries: query(countOrZero(`group by (ip) ${unannounced}`, "troupe_speaker_info")),
        ...zeroIsGood("red"),
      },
      {
        title: "Services waiting",
        description: "Services without an address. `troupe diagnose` shows why.",
        shows: "stat",
        queries: query('max(troupe_services{state="waiting"})'),
        ...zeroIsGood("orange"),
      },
      {
        title: "Speakers up",
        description: "Speakers that report to Prometheus.",
        shows: "stat",
        queries: query(countOrZero("group by (node) (troupe_speaker_info)", "troupe_actors")),
        colors: [
          [0, "red"],
          [1, "green"],
        ],
      },
      {
        title: "Speakers missing",
        description: "Speakers that are down or not scraped. The table of nodes says which.",
        shows: "stat",
        queries: query(countOrZero(missingSpeakers, "troupe_speaker_info")),
        ...zeroIsGood("orange"),
      },
      {
        title: "Sessions down",
        description: "BGP sessions that are not established. A dash means that no speaker reports a session.",
        shows: "stat",
        queries: query(countOrZero("metallb_bgp_session_up == 0", "metallb_bgp_session_up")),
        ...zeroIsGood("red"),
      },
      {
        title: "Controller",
        description: "Exactly one controller must lead. It assigns the addresses.",
        shows: "stat",
        queries: query("clamp_max(sum(max by (instance) (troupe_leader)) or 0 * group(troupe_actors), 2)"),
        states: { 0: ["None", "red"], 1: ["Leads", "green"], 2: ["Several", "red"] },
      },
      {
        title: "Configuration",
        description: "Stale: the newest configuration is invalid, and the last valid one is active.",
        shows: "stat",
        queries: query(
          "2 * group(metallb_k8s_client_config_loaded_bool == 0) or max(metallb_k8s_client_config_stale_bool)",
        ),
        states: { 0: ["Valid", "green"], 1: ["Stale", "orange"], 2: ["None", "red"] },
      },
      {
        title: "Problems",
        description:
          "The conditions of Troupe's alerts that hold now, with their default thresholds. An alert fires if its condition lasts.",
        shows: "table",
        queries: query(problemsQuery),
        columns: [
          {
            title: "Severity",
            label: "severity",
            states: { critical: ["critical", "red"], warning: ["warning", "orange"] },
            widthPixels: 100,
          },
          { title: "Problem", label: "problem" },
          { title: "Alert", label: "alert", widthPixels: 280 },
        ],
        width: 18,
        emptyText: "None",
      },
      {
        title: "Pools, used",
        description: "The share of each pool's addresses that is assigned. The colors change where the alerts begin.",
        shows: "gauges",
        queries: query(
          "sort_desc(max by (pool) (100 * metallb_allocator_addresses_in_use_total / (metallb_allocator_addresses_total + troupe_address_source_unleased or metallb_allocator_addresses_total)))",
          "{{pool}}",
        ),
        unit: "percent",
        // The alerts begin above 75 and 95.
        colors: [
          [0, "green"],
          [75.001, "orange"],
          [95.001, "red"],
        ],
        width: 6,
      },
      {
        title: "Nodes",
        description: "The state of each speaker, and the number of addresses that it announces.",
        shows: "table",
        queries: [
          { expr: `${missingSpeakers} or 3 - max by (node) (${withNode("troupe_draining")})`, legend: "Speaker" },
          { expr: countAnnounced("layer2"), legend: "Layer 2" },
          { expr: countAnnounced("bgp"), legend: "BGP" },
        ],
        columns: [
          {
            title: "Speaker",
            states: { 0: ["Down", "red"], 1: ["Not scraped", "orange"], 2: ["Drained", "text"], 3: ["Up", "green"] },
            widthPixels: 120,
          },
          { title: "Node", label: "node" },
          { title: "Layer 2", widthPixels: 100 },
          { title: "BGP", widthPixels: 80 },
        ],
        width: 10,
      },
      {
        title: "Addresses",
        description: "How many nodes announce each address. In layer 2 that is one node, and with BGP usually several.",
        shows: "table",
        queries: query(
          `count by (service, ip, node) ${announced('protocol="layer2", node=~"$node"')} or count by (service, ip) ${announced('protocol="bgp"')} or 0 * ${unannounced} or 0 * group by (service, ip) (troupe_unannounced_address{reason="no-endpoints"})`,
          "Nodes",
        ),
        columns: [
          { title: "Nodes", states: { 0: ["None", "red"] }, widthPixels: 90 },
          { title: "Service", label: "service" },
          { title: "Address", label: "ip", widthPixels: 190 },
          { title: "Layer 2 node", label: "node", widthPixels: 190 },
        ],
        width: 14,
      },
    ],
  },
  {
    title: "Layer 2",
    panels: [
      {
        title: "Addresses taken over",
        description: "Addresses that a node took over from a failed node, by the kind of failure.",
        shows: "events",
        queries: query(`sum by (reason) (${withNode(growth("troupe_layer2_takeovers_total"))})`, "{{reason}}"),
      },
      {
        title: "Conflicts",
        description: "The Events addressConflict and splitBrain name the hosts that claim the same address.",
        shows: "events",
        queries: [
          { expr: `sum(${withNode(growth("troupe_layer2_conflicts_total"))})`, legend: "with another host" },
          { expr: `sum(${withNode(growth("troupe_layer2_split_brains_total"))})`, legend: "between nodes" },
        ],
      },
      {
        title: "Missed heartbeats",
        description: "The share of each speaker's heartbeats that got no answer in time.",
        shows: "graph",
        queries: query(
          `max by (node) (${withNode("rate(troupe_layer2_probes_missed_total[$__rate_interval]) / (rate(troupe_layer2_probes_sent_total[$__rate_interval]) > 0)")})`,
          "{{node}}",
        ),
        unit: "percentunit",
      },
      {
        title: "ARP and NDP",
        description:
          "Requests for Service addresses, including the speakers' own checks, and frames that were dropped as invalid.",
        shows: "graph",
        queries: [
          { expr: `sum(${withNode("rate(metallb_layer2_requests_received[$__rate_interval])")})`, legend: "requests" },
          { expr: `sum(${withNode("rate(troupe_layer2_frames_dropped_total[$__rate_interval])")})`, legend: "dropped" },
        ],
        unit: "pps",
      },
    ],
  },
  {
    title: "BGP",
    isCollapsed: true,
    panels: [
      {
        title: "BGP sessions",
        description: "`troupe status bgp PEER --routes` shows a session's last error, and why a prefix was not sent.",
        shows: "table",
        queries: [
          { expr: perSession("metallb_bgp_session_up"), legend: "State" },
          { expr: perSession("metallb_bgp_announced_prefixes_total"), legend: "Prefixes sent" },
          {
            expr: perSession("clamp_min(metallb_bgp_pending_prefixes_total - metallb_bgp_announced_prefixes_total, 0)"),
            legend: "Not sent",
          },
        ],
        columns: [
          ...sessionColumns,
          { title: "Prefixes sent", widthPixels: 130 },
          { title: "Not sent", widthPixels: 100 },
        ],
        emptyText: "No sessions",
      },
      {
        title: "BGP sessions lost",
        description: "Established sessions that went down, by router.",
        shows: "events",
        queries: query(`sum by (peer) (${withNode(growth("troupe_bgp_session_downs_total"))})`, "{{peer}}"),
      },
      {
        title: "UPDATE messages sent",
        description: "If there are many while users change nothing, a Service or its endpoints are flapping.",
        shows: "events",
        queries: query(`sum by (peer) (${withNode(growth("metallb_bgp_updates_total"))})`, "{{peer}}"),
      },
      {
        title: "Imported routes",
        description: `Routes are imported only from BGPPeers with the annotation ${apiGroup}/import-prefixes.`,
        shows: "graph",
        queries: query(`max by (node) (${withNode("troupe_kernel_routes > 0")})`, "{{node}}"),
        emptyText: "No imported routes",
      },
    ],
  },
  {
    title: "Dead nodes",
    isCollapsed: true,
    panels: [
      {
        title: "Avoided Pods",
        description:
          "Which node sends no new connections to the Pods of which other node, because it finds that one dead.",
        shows: "graph",
        queries: query(
          `max by (node, dead_node) (${withNode("troupe_avoided_node")})`,
          "{{node}} avoids {{dead_node}}",
        ),
        emptyText: "No Pods are avoided",
        width: 24,
      },
    ],
  },
  {
    title: "Connection draining",
    isCollapsed: true,
    panels: [
      {
        title: "Passed packets",
        description: "Packets per second that a node passes on, because another node had their address before.",
        shows: "graph",
        queries: query(
          `sum by (node) (${withNode("rate(troupe_connection_draining_packets_total[$__rate_interval])")})`,
          "{{node}}",
        ),
        emptyText: "Connection draining is off",
        width: 24,
      },
    ],
  },
  {
    title: "BFD",
    isCollapsed: true,
    panels: [
      {
        title: "BFD sessions",
        description: "A BGPPeer has BFD sessions only if it has a BFD profile.",
        shows: "table",
        queries: query(perSession("metallb_bfd_session_up"), "State"),
        columns: sessionColumns,
        emptyText: "No sessions",
      },
      {
        title: "BFD sessions lost",
        description: "Sessions that went down, by router.",
        shows: "events",
        queries: query(`sum by (peer) (${withNode(growth("metallb_bfd_session_down_events"))})`, "{{peer}}"),
        emptyText: "No sessions",
      },
    ],
  },
  {
    title: "Controller",
    isCollapsed: true,
    panels: [
      {
        title: "Services",
        description: "LoadBalancer Services by state.",
        shows: "graph",
        queries: query("max by (state) (troupe_services)", "{{state}}"),
      },
      {
        title: "Queue latency, 99th percentile",
        description: "How long a change waits until the controller handles it.",
        shows: "graph",
        queries: query(
          "histogram_quantile(0.99, sum by (le, name) (rate(workqueue_queue_duration_seconds_bucket[$__rate_interval]) and on (instance) troupe_leader)) >= 0",
          "{{name}}",
        ),
        unit: "s",
        emptyText: "No changes to handle",
      },
      {
        title: "Reconciles",
        description: "The controller's reconciles by result.",
        shows: "graph",
        queries: query(
          "sum by (result) (rate(controller_runtime_reconcile_total[$__rate_interval]) and on (instance) troupe_leader)",
          "{{result}}",
        ),
        unit: "ops",
      },
      {
        title: "API server responses",
        description:
          "Responses to all of Troupe's Pods. An occasional 409 is normal. 403 means that a role lacks a permission.",
        shows: "graph",
        queries: query("sum by (code) (rate(troupe_api_requests_total[$__rate_interval]))", "{{code}}"),
        unit: "reqps",
      },
    ],
  },
  {
    title: "Processes",
    isCollapsed: true,
    panels: [
      {
        title: "Memory",
        description: "The resident memory of each speaker, and of the largest controller.",
        shows: "graph",
        queries: perProcess("process_resident_memory_bytes"),
        unit: "bytes",
      },
      {
        title: "CPU",
        description: "The share of one core that each speaker uses, and the busiest controller.",
        shows: "graph",
        queries: perProcess("rate(process_cpu_seconds_total[$__rate_interval])"),
        unit: "percentunit",
      },
      {
        title: "Stalls",
        description:
          "Times that a speaker could not answer ARP or NDP for a moment. The usual cause is an overloaded node.",
        shows: "events",
        queries: query(`sum by (node) (${withNode(growth("troupe_layer2_pauses_total"))})`, "{{node}}"),
      },
      {
        title: "Actor crashes",
        description: "There should be none. The log of the Pod has the error.",
        shows: "events",
        queries: perProcess(growth("troupe_actor_restarts_total")),
      },
    ],
  },
]
