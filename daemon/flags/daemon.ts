import { defineFlags, type FlagDefinition } from "./parse.ts"

/** MetalLB's flags, with the same names and defaults, so that its manifests can start Troupe's daemons. */
const shared: readonly FlagDefinition[] = [
  {
    name: "kubeconfig",
    help: "path of a kubeconfig; empty: $KUBECONFIG, then the Pod's service account",
  },
  {
    name: "namespace",
    env: "METALLB_NAMESPACE",
    help: "namespace of the custom resources and of the speakers; empty: the Pod's own",
  },
  { name: "port", default: 9120, help: "HTTPS port of /metrics; 0 turns it off" },
  {
    name: "metrics-cert-dir",
    help: "directory with tls.crt and tls.key for /metrics; empty: self-signed",
  },
  { name: "health-probe-port", default: 17_472, help: "port of /healthz and /readyz; 0 turns it off" },
  { name: "log-level", default: "info", help: "all, debug, info, warn, error or none" },
  {
    name: "lb-class",
    help: "handle only Services of this loadBalancerClass; empty: those without one",
  },
  {
    name: "pod-name",
    env: "METALLB_POD_NAME",
    help: "name of this Pod, which owns the status objects that the daemon writes",
  },
  {
    name: "debug-socket",
    help: "path of a Unix socket for `troupe actors`, `troupe status` and `troupe drain`; empty: none",
  },
  {
    name: "debug-kill",
    default: false,
    help: "let the debug socket kill actors; for tests and the lab only",
  },
  {
    name: "history-entries",
    default: 10_000,
    help: "number of entries kept in memory for `troupe history`, about 400 bytes each; 0 turns the history off",
  },
  {
    name: "history-dir",
    help: "directory in which the history is saved across restarts, about 8 MB; empty: not saved",
  },
  {
    name: "exit-with-stdin",
    default: false,
    help: "exit when standard input closes, for example because the parent process has ended",
  },
  {
    name: "pprof-bind-address",
    help: "address for `go tool pprof`, host:port: /debug/pprof/profile and /debug/pprof/heap, without authentication; empty: none",
  },
  {
    name: "tls-min-version",
    help: "VersionTLS12 or VersionTLS13, for /metrics and webhooks; empty: VersionTLS13",
  },
  {
    name: "tls-cipher-suites",
    help: "comma-separated cipher suites for TLS 1.2",
  },
  {
    name: "tls-curve-preferences",
    help: "TLS key exchange groups as comma-separated IANA numbers, such as 29,23 for X25519 and P-256",
  },
]

/** The flags of `troupe controller`. */
export const controllerFlags = defineFlags([
  ...shared,
  {
    name: "ml-secret-name",
    env: "METALLB_ML_SECRET_NAME",
    help: "name of the memberlist Secret, which is created if it is missing; empty: none is created",
  },
  {
    name: "deployment",
    env: "METALLB_DEPLOYMENT",
    help: "name of the Deployment that owns the memberlist Secret",
  },
  {
    name: "resources-secret",
    help: "name of the Secret in which the Helm chart lists pools, advertisements and peers to create; empty: none. MetalLB has no such flag",
  },
  {
    name: "leader-elect",
    default: true,
    help: "elect one active controller with a Lease; if RBAC denies access to the Lease, run without leader election. MetalLB has no such flag",
  },
  {
    name: "leader-elect-lease-duration",
    default: "15s",
    help: "how long a standby waits before it replaces an unresponsive leader",
  },
  {
    name: "address-retention",
    default: "7d",
    help: "how long a released address is kept for a Service of the same namespace and name; 0 always assigns the lowest free address, as MetalLB does",
  },
  {
    name: "dead-node-endpoints",
    default: "report",
    help: "action for a dead node: report records an Event; fence also removes its Pods from all Services at once, about 40 s before Kubernetes would. MetalLB has no such flag",
  },
  {
    name: "dead-node-after",
    default: "0s",
    help: "extra time that a node must be unreachable before it is declared dead, added to the 0.5 s that detection takes; useful for virtual machines that pause during live migration",
  },
  {
    name: "dead-node-limit",
    default: 1,
    help: "maximum number of nodes declared dead at a time; never more than a third of the cluster",
  },
  {
    name: "webhook-mode",
    default: "enabled",
    help: "enabled, disabled, or onlywebhook (serve webhooks but assign no addresses)",
  },
  {
    name: "webhook-secret",
    default: "metallb-webhook-cert",
    help: "Secret with the webhook certificates; created if it is missing",
  },
  {
    name: "webhook-http2",
    default: false,
    help: "enable HTTP/2 on the webhook port",
  },
  {
    name: "webhook-port",
    default: 9443,
    help: "port of the webhooks, 0 for any; MetalLB has no such flag",
  },
  {
    name: "disable-cert-rotation",
    default: false,
    help: "do not manage webhook certificates: read them from --cert-dir",
  },
  {
    name: "cert-dir",
    default: "/tmp/k8s-webhook-server/serving-certs",
    help: "directory of the webhook certificates; only read with --disable-cert-rotation",
  },
  {
    name: "cert-service-name",
    default: "metallb-webhook-service",
    help: "Service by which the API server calls the webhooks",
  },
])

/** The flags of `troupe speaker`. */
export const speakerFlags = defineFlags([
  ...shared,
  { name: "node-name", env: "METALLB_NODE_NAME", help: "name of this node; required" },
  { name: "host", env: "METALLB_HOST", help: "accepted and ignored, as MetalLB does" },
  {
    name: "ml-bindaddr",
    env: "METALLB_ML_BIND_ADDR",
    help: "address for gossip among the speakers; empty: no gossip",
  },
  { name: "ml-bindport", env: "METALLB_ML_BIND_PORT", help: "gossip port; empty: 7946" },
  {
    name: "ml-labels",
    env: "METALLB_ML_LABELS",
    help: "label selector of the speaker Pods; empty: no gossip",
  },
  {
    name: "ml-secret-key-path",
    env: "METALLB_ML_SECRET_KEY_PATH",
    help: "directory where the memberlist Secret is mounted, with the gossip key in the file secretkey; empty: gossip is not encrypted",
  },
  {
    name: "ml-secret-name",
    default: "memberlist",
    env: "METALLB_ML_SECRET_NAME",
    help: "name of the Secret with the gossip key; the speaker reads it from the API until it is mounted, and watches it for a new key. MetalLB's speaker has no such flag",
  },
  { name: "ml-wan-config", default: false, help: "gossip timing for slow networks" },
  {
    name: "layer2-liveness",
    default: true,
    help: "exchange heartbeats with the other speakers, and take over within a fraction of a second when the announcing node fails. Needs gossip, and is off unless all speakers use it",
  },
  {
    name: "layer2-conflicts",
    default: "defend",
    help: "action when another host claims a Service address: defend it at most every 10 s (RFC 5227 §2.4 c), or cease to announce it",
  },
  {
    name: "layer2-repeat-seconds",
    alias: "gratuitous-arp-interval",
    default: 0,
    env: "METALLB_GRATUITOUS_ARP_INTERVAL",
    help: "interval at which each address is announced again by gratuitous ARP or unsolicited NA; 0: only when it is new on an interface",
  },
  {
    name: "layer2-max-packets-per-second",
    default: 0,
    help: "maximum ARP and NDP packets sent per second to each switch port, for switches with ARP inspection. Replies to clients have priority over announcements. 0: no limit",
  },
  {
    name: "layer2-promiscuous",
    help: "regular expression of interfaces to put into promiscuous mode, for Wi-Fi that loses ARP broadcasts",
  },
  {
    name: "layer2-allmulti",
    help: "regular expression of interfaces to put into all-multicast mode, for network cards that lose NDP multicasts",
  },
  {
    name: "witness",
    env: "TROUPE_WITNESS",
    help: "URL of a Redis server that all speakers reach over a separate network: redis://HOST[:PORT][/DB], rediss:// for TLS, unix:///PATH. Speakers record their addresses there to detect a split brain. An unreachable witness only causes a warning. Empty: none",
  },
  {
    name: "witness-password-file",
    help: "file with the witness password; default: $TROUPE_WITNESS_PASSWORD, then the password in the URL",
  },
  {
    name: "witness-ca-file",
    help: "PEM file with the CA certificates for a rediss:// witness; empty: Node's default CAs",
  },
  {
    name: "witness-prefix",
    default: "troupe:",
    help: "prefix of all keys in the --witness Redis server; use a different prefix for each cluster",
  },
  {
    name: "witness-split",
    default: "settle",
    help: "action when the witness detects a split brain: report (only report it), fence (the node that claimed the address first stops announcing it) or settle (like fence, but only after both nodes have been connected by gossip for 20 s)",
  },
  {
    name: "capture",
    default: true,
    help: "allow authorized users to capture ARP, NDP, BGP, BFD and gossip packets with `troupe capture`",
  },
  {
    name: "ignore-exclude-lb",
    default: false,
    help: "announce from nodes labelled node.kubernetes.io/exclude-from-external-load-balancers too",
  },
  {
    name: "bgp-debounce-timeout",
    env: "METALLB_BGP_DEBOUNCE_TIMEOUT",
    help: "with METALLB_BGP_TYPE=frr: changes within this many milliseconds cause one reload of FRR; empty: 100",
  },
  {
    name: "frrk8s-namespace",
    env: "FRRK8S_NAMESPACE",
    help: "with METALLB_BGP_TYPE=frr-k8s: the namespace in which frr-k8s reads FRRConfigurations; empty: the speaker's. With other backends, this node's FRRConfiguration is deleted from that namespace",
  },
  {
    name: "frrk8s-secret-passthrough",
    default: false,
    help: "pass references to password Secrets to frr-k8s, which reads them in its own namespace; otherwise the speaker writes the passwords into the FRRConfiguration",
  },
])
