import { minArpNdpRateLimitPerSecond } from "../actors/layer2/node-resources.ts"
import { compileInterfaceNamePattern, type InterfaceNamePatternField } from "../actors/layer2/selection.ts"
import type { NodeDrainStatus } from "../actors/announcer/drain-messages.ts"
import type { SpeakerMetrics, SpeakerStatus, SpeakerStatusQuery } from "../actors/announcer/messages.ts"
import type { RunDiagnosticProbesReply } from "../actors/probe/messages.ts"
import type { AdvertisedRoutesReport } from "../actors/session/messages.ts"
import { type SpeakerConfig, type SpeakerMessage, speakerActor } from "../actors/speaker.ts"
import type { GossipCounters } from "../cluster/messages.ts"
import { resolveGossipConfig } from "../cluster/gossip-config.ts"
import { gossipNodeMetaVersion } from "../cluster/node-meta.ts"
import { createSharedListOfOpenFileDescriptors } from "../io/descriptors.ts"
import { disableParallelGarbageCollection } from "../io/priority.ts"
import { createTokenAuthorizer } from "../kubernetes/client/access.ts"
import { createInstrumentedKubernetesClient } from "../kubernetes/client/cluster-api.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { createRealActorEnvironment } from "../supervision/real-environment.ts"
import type { ActorRef } from "../supervision/reference.ts"
import { createActorRef, startActorSystem } from "../supervision/system.ts"
import type { FrrBackendApi } from "../config/frr-host.ts"
import { systemClock } from "../kubernetes/client/time.ts"
import { UserError } from "../common/user-error.ts"
import type { ParsedCommandLineFlags } from "./flags/parse.ts"
import type { DiagnosticProbeThreadConfig } from "./threads/probe.ts"
import type { BfdThreadConfig } from "./threads/bfd.ts"
import type { BgpThreadConfig } from "./threads/bgp.ts"
import type { GossipThreadConfig } from "./threads/gossip.ts"
import type { Layer2ThreadConfig } from "./threads/layer2.ts"
import { createFrrReadinessCheck } from "./frr/readiness.ts"
import { createThreadPriorityDowngradeCounter, readThreadPriorityDowngradeCount } from "./threads/real-time.ts"
import { getWorkerScriptUrl } from "./threads/thread.ts"
import type { LogLevel } from "./logging.ts"
import type { DaemonStartupContext } from "./context.ts"
import { selectBgpBackend, connectFrrSidecar, createFrrActorEntryPoint } from "./bgp-backend.ts"
import { getLowMemoryLimitWarning } from "./memory-limit.ts"
import { exportCommonDaemonMetrics, exportKubernetesEventMetrics, collectPrometheusMetrics } from "./metrics/metrics.ts"
import { createDrainHandler, createDrainStatusHandler } from "./drain.ts"
import { DiagnosticProbeHttpHandler } from "./probe.ts"
import { configureSplitBrainDetection } from "./witness/open.ts"
import { runDaemonUntilStopped, connectToCluster } from "./run.ts"
import { jsonResponse, textResponse } from "./http/serve.ts"
import { createDebugTokenAuthHandler } from "./http/debug-access.ts"
import { createPacketCaptureHandler } from "./capture.ts"
import { startEventHistory } from "./history.ts"
import { loadGossipSecret } from "./gossip-secret.ts"
import { readExcludedInterfaces, readMemberlistSettings } from "./speaker-files.ts"
import { exportSpeakerMetrics, listSpeakerWorkQueueMetrics } from "./metrics/speaker.ts"
import { exportWorkQueueMetrics, toWorkQueueMetrics } from "./metrics/work.ts"
import { addressConflictProbeActor } from "../actors/address-probe/address-probe.ts"
import { addressConflictProbeConfigMapName } from "../config/address-probes.ts"
import { openConfigMapStore } from "../kubernetes/client/config-map-store.ts"
import type { AddressConflictDetectorThreadConfig } from "./threads/address-probe.ts"
import { addressConflictDetectorActor } from "../actors/address-probe/conflict-detector.ts"
import { exportThreadPriorityMetrics, exportGossipMetrics } from "./metrics/components.ts"
import { queryActor } from "./query-actor.ts"

/**
 * The interval between health checks of the connection to the API server. An extra check runs when a node stops answering this
 * speaker's probes, because that node may have hosted the API server.
 */
const apiHealthCheckMs = 2_000
/** How long to wait for the results of diagnostic probes. This exceeds each probe's timeout, so a probe can report timing out. */
const probedWithinMs = 29_000

/** Counts how often each time-critical thread has lost its real-time priority. */
const stepDowns = { layer2: createThreadPriorityDowngradeCounter(), bfd: createThreadPriorityDowngradeCounter() }

/**
 * Runs the speaker until it stops, and returns the exit code.
 * @throws {UserError} if a flag or the kubeconfig is invalid.
 */
export async function runSpeaker(context: DaemonStartupContext): Promise<number> {
  const { flags, log, namespace } = context
  const nodeName = flags.text("node-name")
  if (nodeName === "") throw new UserError("must specify --node-name or METALLB_NODE_NAME")
  const memoryWarning = getLowMemoryLimitWarning(process.constrainedMemory())
  if (memoryWarning !== undefined) log.error(memoryWarning, { op: "startup" })
  const backend = selectBgpBackend(process.env["METALLB_BGP_TYPE"], flags, namespace)
  disableParallelGarbageCollection()
  const threads = configureThreads(flags, context.logLevel)
  const gossip = configureGossip(flags, nodeName, context.logLevel)
  if (!gossip) {
    log.info("not starting fast dead node detection (memberlist), need ml-bindaddr / ml-labels config")
    log.info("when memberlist is disabled, the speaker pods must run on all nodes")
  }
  const cluster = await connectToCluster(context)
  const witness = configureSplitBrainDetection(flags, process.env)
  // The gossip key may not be available yet. Only the gossip thread waits for it; the rest of the speaker starts now.
  const secret = gossip && loadGossipSecret(cluster, context)
  const gossipWithKey = secret === undefined ? gossip : secret.key.then((secretKey) => ({ ...gossip, secretKey }))
  const sidecar = backend.kind === "frr" ? connectFrrSidecar(flags, context.logLevel, log) : undefined
  const api = createInstrumentedKubernetesClient(
    cluster,
    omitUndefined({
      namespace,
      podName: flags.text("pod-name"),
      isSpeaker: true,
      readExtras: sidecar && ((text) => sidecar.extras(text)),
      log,
    }),
  )
  setInterval(() => api.checkConnection(), apiHealthCheckMs).unref()
  const frr = backend.kind === "frr-k8s" ? api.frrK8s({ namespace: backend.namespace, nodeName }) : sidecar
  // Delete any FRRConfiguration that the frr-k8s backend left behind. Otherwise FRR and this speaker would both try to open the
  // same BGP session.
  const frrK8sNamespace = flags.text("frrk8s-namespace")
  if (backend.kind !== "frr-k8s" && frrK8sNamespace !== "")
    api.frrK8s({ namespace: frrK8sNamespace, nodeName }).desire(undefined)
  const system = startActorSystem({
    name: "speaker",
    environment: context.simulation?.environment ?? createRealActorEnvironment(),
    log,
    crashed: (...crash) => history.recordCrash(...crash),
  })
  const history = startEventHistory(system, context, { component: "speaker", name: nodeName })
  const captureHandler = createPacketCaptureHandler(system, {
    isAllowed: flags.boolean("capture"),
    gossip: gossip && { address: gossip.bindAddress, port: gossip.bindPort },
    logLevel: context.logLevel,
  })
  const config: SpeakerConfig = omitUndefined({
    nodeName,
    api,
    threads: omitUndefined({
      ...threads,
      ...configureBgpThreads(frr, context.logLevel),
      gossip: gossip && createThreadEntry("gossip", gossipWithKey),
    }),
    frr: backend.kind === "native" ? undefined : { mode: backend.kind, secrets: backend.secrets },
    loadBalancerClass: flags.text("lb-class") || undefined,
    ignoreExcludeLoadBalancer: flags.boolean("ignore-exclude-lb"),
    livenessConfig: {
      liveness: flags.boolean("layer2-liveness"),
      conflictPolicy: parseConflictPolicy(flags.text("layer2-conflicts")),
    },
    witness,
    memberlistLabels: gossip ? flags.text("ml-labels") : undefined,
    history: history.ref,
    nodeWatch: gossip && getProbePorts(flags, gossip.bindPort),
  })
  const entries = context.simulation?.inlineThreads(config.threads) ?? config.threads
  system.spawn({ id: "speaker", actor: speakerActor, config: { ...config, threads: entries } })
  const store = openConfigMapStore(cluster, namespace, addressConflictProbeConfigMapName, log)
  const detector = context.simulation
    ? ({ kind: "inline", actor: addressConflictDetectorActor, config: {} } as const)
    : configureDetectorThread(context.logLevel)
  system.spawn({ id: "address-probe", actor: addressConflictProbeActor, config: { nodeName, api, store, detector } })
  const speaker = createActorRef<SpeakerMessage>("/speaker")
  const querySpeaker = <Reply>(createRequest: (replyTo: ActorRef<Reply>) => SpeakerMessage, timeoutMs?: number) =>
    queryActor(system, speaker, createRequest, timeoutMs)
  secret?.follow((keyring) => system.send(speaker, { kind: "keyring", keyring }))
  let isSynced = false
  let isConfigured = false
  let hasJoinedGossip = false
  const queryStatus = async (query: SpeakerStatusQuery = { services: "none" }) => {
    const reply = await querySpeaker<SpeakerStatus>((replyTo) => ({ kind: "status", query, replyTo }))
    isSynced ||= reply?.synced ?? false
    isConfigured ||= reply?.configuration.loaded ?? false
    const gossipStatus = reply?.gossip ?? "unknown"
    hasJoinedGossip ||= gossipStatus === "off" || (gossipStatus !== "unknown" && gossipStatus.settled)
    return reply
  }
  const frrReadiness = frr && createFrrReadinessCheck(systemClock)
  const queryDrainStatus = () => querySpeaker<NodeDrainStatus>((replyTo) => ({ kind: "drain-status", replyTo }))
  const probeEndpoint = new DiagnosticProbeHttpHandler((service, probeNames, targets) =>
    querySpeaker<RunDiagnosticProbesReply>(
      (replyTo) => ({ kind: "run-probes", service, probeNames, targets, replyTo }),
      probedWithinMs,
    ),
  )
  try {
    return await runDaemonUntilStopped({
      context,
      system,
      getNotReadyReason: async () => {
        const isWaitingForSessions = frrReadiness?.isReady() === false
        const hasStarted = isSynced && isConfigured && hasJoinedGossip
        const current = hasStarted && !isWaitingForSessions ? undefined : await queryStatus()
        if (!isSynced) return "waiting for the initial sync with the API server"
        // Staying unready halts a rolling update, so the old speakers keep running with the last valid configuration.
        if (!isConfigured) return "the configuration is invalid, and this speaker has never loaded a valid one"
        // A rolling update must not stop the next speaker before this one can take over its addresses.
        if (!hasJoinedGossip) return secret?.getWaitReason() ?? "the speaker has not joined the gossip cluster yet"
        if (isWaitingForSessions && current === undefined) return "the state of the BGP sessions is not known yet"
        return current && frrReadiness?.getWaitReason(current.sessions)
      },
      metrics: () =>
        collectPrometheusMetrics(async (to) => {
          exportCommonDaemonMetrics(to, system, cluster)
          context.ports.exportMetrics(to)
          probeEndpoint.metrics(to)
          await history.exportMetrics(to)
          const metrics = await querySpeaker<SpeakerMetrics>((replyTo) => ({ kind: "metrics", replyTo }))
          if (metrics) exportSpeakerMetrics(to, metrics)
          if (config.threads.gossip !== undefined) {
            exportGossipMetrics(
              to,
              await querySpeaker<GossipCounters>((replyTo) => ({ kind: "gossip-counters", replyTo })),
            )
          }
          exportThreadPriorityMetrics(
            to,
            Object.entries(stepDowns).map(([thread, counter]) => [[thread], readThreadPriorityDowngradeCount(counter)]),
          )
          const writes = api.writeCounts()
          exportWorkQueueMetrics(to, [
            ...(metrics ? listSpeakerWorkQueueMetrics(metrics) : []),
            toWorkQueueMetrics("servicel2status", writes.servicel2statuses),
            toWorkQueueMetrics("servicebgpstatus", writes.servicebgpstatuses),
            toWorkQueueMetrics("ConfigurationStateController", writes.configurationstates),
          ])
          exportKubernetesEventMetrics(to, api.eventCounts())
        }),
      access: createTokenAuthorizer({ cluster, nonResourceURL: "/metrics" }),
      guards: [createDebugTokenAuthHandler(cluster, namespace)],
      handlers: [
        async ({ path, query }) =>
          path === "/debug/status" ? jsonResponse((await queryStatus(parseStatusQuery(query))) ?? null) : undefined,
        async ({ path, query }) => {
          if (path !== "/debug/bgp/routes") return undefined
          const name = query.get("peer") ?? ""
          const routes = await querySpeaker<AdvertisedRoutesReport>((replyTo) => ({ kind: "routes", name, replyTo }))
          return jsonResponse(routes ?? null)
        },
        createDrainStatusHandler(queryDrainStatus),
        ({ path }) =>
          context.simulation && path === "/debug/probe"
            ? textResponse("network probes are not available in a simulated lab", 501)
            : undefined,
        probeEndpoint.handler,
        history.handler,
        captureHandler,
      ],
      socketHandlers: [
        createDrainHandler({
          status: queryDrainStatus,
          drain: (isDrained) => system.send(speaker, { kind: "drain", isDrained }),
        }),
      ],
      async beforeStop() {
        await querySpeaker<{ readonly kind: "shut-down" }>((replyTo) => ({ kind: "shutdown", replyTo }))
        await history.recordShutdown()
      },
    })
  } finally {
    secret?.stop()
    witness?.store.close()
    sidecar?.stop()
    await api.stop()
    await cluster.close()
  }
}

const kubeletPort = 10_250

/**
 * Returns the TCP ports to probe to check that another node is alive.
 * A closed port works too, because a TCP reset is an answer.
 */
const getProbePorts = (flags: ParsedCommandLineFlags, gossipPort = 7946) => ({
  /** The TCP port that this speaker probes periodically to check that another node is up. */
  routine: flags.number("health-probe-port") || 17_472,
  /** Extra TCP ports to try when a node does not answer. */
  others: [gossipPort, kubeletPort],
})

function parseConflictPolicy(text: string): "defend" | "cease" {
  if (text === "defend" || text === "cease") return text
  throw new UserError(
    `--layer2-conflicts must be "defend" (keep announcing an address that another host uses) or "cease" (stop announcing it), got ${JSON.stringify(text)}`,
  )
}

const createThreadEntry = (name: Parameters<typeof getWorkerScriptUrl>[0], config: unknown) =>
  ({ kind: "module", url: getWorkerScriptUrl(name), config }) as const

const configureDetectorThread = (logLevel: LogLevel) =>
  createThreadEntry(
    "address-probe",
    omitUndefined<AddressConflictDetectorThreadConfig>({
      logLevel,
      descriptors: createSharedListOfOpenFileDescriptors(),
      excludeInterfaces: readExcludedInterfaces(),
    }),
  )

/** Returns the definitions of the BGP and BFD threads. In FRR mode there is no BFD thread, because FRR runs BFD itself. */
function configureBgpThreads(
  frr: FrrBackendApi | undefined,
  logLevel: LogLevel,
): Pick<SpeakerConfig["threads"], "bgp" | "bfd"> {
  if (frr !== undefined) return { bgp: createFrrActorEntryPoint(frr) }
  const bgp: BgpThreadConfig = { logLevel }
  const bfd: BfdThreadConfig = {
    logLevel,
    descriptors: createSharedListOfOpenFileDescriptors(),
    stepDowns: stepDowns.bfd,
  }
  return { bgp: createThreadEntry("bgp", bgp), bfd: createThreadEntry("bfd", bfd) }
}

function configureThreads(
  flags: ParsedCommandLineFlags,
  logLevel: LogLevel,
): Omit<SpeakerConfig["threads"], "gossip" | "bgp" | "bfd"> {
  const excludeInterfaces = readExcludedInterfaces()
  const packetLimit = flags.number("layer2-max-packets-per-second")
  if (packetLimit !== 0 && packetLimit < minArpNdpRateLimitPerSecond)
    throw new UserError(
      `--layer2-max-packets-per-second must be 0 or at least ${minArpNdpRateLimitPerSecond}, not ${packetLimit}`,
    )
  const layer2: Layer2ThreadConfig = omitUndefined({
    logLevel,
    descriptors: createSharedListOfOpenFileDescriptors(),
    stepDowns: stepDowns.layer2,
    excludeInterfaces,
    repeatSeconds: flags.number("layer2-repeat-seconds") || undefined,
    maxPacketsPerSecond: packetLimit || undefined,
    promiscuousInterfaces: readInterfacePattern(flags, "layer2-promiscuous", "promiscuousInterfaces"),
    allMulticastInterfaces: readInterfacePattern(flags, "layer2-allmulti", "allMulticastInterfaces"),
  })
  const observer: DiagnosticProbeThreadConfig = omitUndefined({
    logLevel,
    descriptors: createSharedListOfOpenFileDescriptors(),
    excludeInterfaces,
  })
  return { layer2: createThreadEntry("layer2", layer2), observer: createThreadEntry("probe", observer) }
}

/** Reads and validates a flag that holds a regular expression for interface names. An empty value matches no interface. */
function readInterfacePattern(flags: ParsedCommandLineFlags, flag: string, field: InterfaceNamePatternField): string {
  const pattern = flags.text(flag)
  const compiled = compileInterfaceNamePattern(field, pattern)
  if (!compiled.ok) throw new UserError(`${flag}: ${compiled.error.message}`)
  return pattern
}

/** Builds the gossip thread's configuration from the flags. Returns undefined if gossip is disabled. */
function configureGossip(
  flags: ParsedCommandLineFlags,
  nodeName: string,
  logLevel: LogLevel,
): GossipThreadConfig | undefined {
  const bindAddress = flags.text("ml-bindaddr")
  if (bindAddress === "" || flags.text("ml-labels") === "") return undefined
  const port = flags.text("ml-bindport")
  if (port !== "" && !(/^\d{1,5}$/.test(port) && Number(port) < 65_536)) {
    throw new UserError(`unable to parse ml-bindport: ${JSON.stringify(port)} is not a port`)
  }
  const config: GossipThreadConfig = {
    logLevel,
    name: nodeName,
    bindAddress,
    bindPort: port === "" ? 7946 : Number(port),
    profile: readMemberlistSettings() ?? (flags.boolean("ml-wan-config") ? "wan" : "lan"),
    isSilentUntilPeers: true,
    nodeMeta: omitUndefined({
      version: gossipNodeMetaVersion,
      macs: [],
      isLivenessOff: flags.boolean("layer2-liveness") ? undefined : true,
    }),
  }
  const resolved = resolveGossipConfig(config)
  if (!resolved.ok) throw new UserError(resolved.error)
  return config
}

const parseStatusQuery = (query: URLSearchParams): SpeakerStatusQuery =>
  omitUndefined({
    service: query.get("service") ?? undefined,
    services: (["none", "announced", "all"] as const).find((choice) => choice === query.get("services")),
    continue: query.get("continue") ?? undefined,
  })
