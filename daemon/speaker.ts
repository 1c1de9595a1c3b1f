import type { SpeakerFlags } from "./flags/daemon.ts"
import { uptime } from "node:os"
import { minPacketsPerSecond } from "../actors/layer2/node-resources.ts"
import { compileInterfacePattern, type InterfacePattern } from "../actors/layer2/selection.ts"
import type { DrainStatus } from "../actors/announcer/drain-messages.ts"
import type { SpeakerMetrics, SpeakerStatus, StatusQuery } from "../actors/announcer/messages.ts"
import type { ProbeReply } from "../actors/probe/messages.ts"
import type { RoutesReport } from "../actors/session/messages.ts"
import { type SpeakerConfig, type SpeakerMessage, speakerActor } from "../actors/speaker.ts"
import type { GossipCounters } from "../cluster/messages.ts"
import { resolveGossipConfig } from "../cluster/gossip-config.ts"
import { nodeMetaVersion } from "../cluster/node-meta.ts"
import { parseTaintKeys } from "../decisions/announcement/last-resort.ts"
import { createDescriptorTable } from "../io/descriptors.ts"
import { hostNetworkReader } from "../io/host.ts"
import { disableParallelGc } from "../io/priority.ts"
import { chaosAccount } from "../kubernetes/client/connection/debug-token.ts"
import { createAccessCheck } from "../kubernetes/client/connection/access.ts"
import { createClusterApi } from "../kubernetes/client/cluster-api.ts"
import { watchPodDeletion } from "../kubernetes/client/writers/own-pod.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import { createRealEnvironment } from "../supervision/real-environment.ts"
import type { ActorRef } from "../supervision/reference.ts"
import { createActorRef, startActorSystem } from "../supervision/system.ts"
import type { FrrHost } from "../config/frr-host.ts"
import { systemTime } from "../kubernetes/client/connection/time.ts"
import { UserError } from "../common/user-error.ts"
import type { ProbeThreadConfig } from "./threads/probe.ts"
import type { BfdThreadConfig } from "./threads/bfd.ts"
import type { BgpThreadConfig } from "./threads/bgp.ts"
import type { GossipThreadConfig } from "./threads/gossip.ts"
import type { Layer2ThreadConfig } from "./threads/layer2.ts"
import { createBgpReadiness } from "./bgp-readiness.ts"
import { createStepDownCounter, readStepDowns } from "./threads/real-time.ts"
import { getThreadModule } from "./threads/thread.ts"
import type { LogLevel } from "./logging.ts"
import type { DaemonContext } from "./context.ts"
import { selectBgpBackend, connectFrrSidecar, createFrrEntry } from "./bgp-backend.ts"
import { readLivenessSettings } from "./liveness.ts"
import { checkMemoryLimit } from "./memory-limit.ts"
import { exportCommonMetrics, exportEventMetrics } from "./metrics/metrics.ts"
import { scrape } from "./metrics/prometheus-text.ts"
import { createDrainHandler, createDrainStatusHandler } from "./drain.ts"
import { ProbeEndpoint } from "./probe.ts"
import { openWitness } from "./witness/open.ts"
import { runUntilStopped, connectToCluster } from "./run.ts"
import { jsonResponse, textResponse } from "./http/serve.ts"
import { requireDebugToken, requireToken } from "./http/debug-access.ts"
import { createCaptureHandler } from "./capture.ts"
import { startHistory } from "./history.ts"
import { loadGossipSecret } from "./gossip-secret.ts"
import { readExcludedInterfaces, readMemberlistSettings } from "./speaker-files.ts"
import { exportSpeakerMetrics, listSpeakerQueues } from "./metrics/speaker.ts"
import { exportWorkQueueMetrics, toWorkQueueMetrics } from "./metrics/work.ts"
import { addressProbeActor } from "../actors/address-probe/address-probe.ts"
import { probeConfigMap } from "../config/address-probes.ts"
import { openConfigMapStore } from "../kubernetes/client/writers/config-map-store.ts"
import type { AddressProbeThreadConfig } from "./threads/address-probe.ts"
import { conflictDetectorActor } from "../actors/address-probe/conflict-detector.ts"
import { exportRealtimeMetrics, exportGossipMetrics } from "./metrics/components.ts"
import { queryActor } from "./query-actor.ts"
import { takeOverFromFrrK8s } from "./frr/hand-over.ts"

/**
 * The interval between health checks of the connection to the API server. An extra check runs when a node stops answering this
 * speaker's probes, because that node may have hosted the API server.
 */
const apiHealthCheckMs = 2_000
/** How long to wait for the results of diagnostic probes. This exceeds each probe's timeout, so a probe can report timing out. */
const probedWithinMs = 29_000

/** Counts how often each time-critical thread has lost its real-time priority. */
const stepDowns = { layer2: createStepDownCounter(), bfd: createStepDownCounter() }

/**
 * Runs the speaker until it stops, and returns the exit code.
 * @throws {UserError} if a flag or the kubeconfig is invalid.
 */
export async function runSpeaker(context: DaemonContext<SpeakerFlags>): Promise<number> {
  const { flags, log, namespace } = context
  const nodeName = flags.text("node-name")
  if (nodeName === "") throw new UserError("must specify --node-name or METALLB_NODE_NAME")
  const memoryWarning = checkMemoryLimit(process.constrainedMemory())
  if (memoryWarning !== undefined) log.error(memoryWarning, { op: "startup" })
  const backend = selectBgpBackend(process.env["METALLB_BGP_TYPE"], flags, namespace)
  disableParallelGc()
  const threads = configureThreads(flags, context.logLevel)
  const livenessConfig = readLivenessSettings(flags)
  const gossip = configureGossip(flags, nodeName, context.logLevel)
  if (!gossip) {
    log.info("not starting fast dead node detection (memberlist), need ml-bindaddr / ml-labels config")
    log.info("when memberlist is disabled, the speaker pods must run on all nodes")
  }
  const cluster = await connectToCluster(context)
  const witness = openWitness(flags, process.env)
  // The gossip key may not be available yet. Only the gossip thread waits for it; the rest of the speaker starts now.
  const secret = gossip && loadGossipSecret(cluster, context)
  const gossipWithKey = secret === undefined ? gossip : secret.key.then((secretKey) => ({ ...gossip, secretKey }))
  const sidecar = backend.kind === "frr" ? connectFrrSidecar(flags, context.logLevel, log) : undefined
  const api = createClusterApi(
    cluster,
    omitUndefined({
      namespace,
      podName: flags.text("pod-name"),
      isSpeaker: true,
      nodeName,
      readExtras: sidecar && ((text) => sidecar.extras(text)),
      log,
    }),
  )
  setInterval(() => api.checkConnection(), apiHealthCheckMs).unref()
  const isPodDeleted = watchPodDeletion(cluster, api, {
    namespace,
    name: flags.text("pod-name"),
    labelSelector: gossip && flags.text("ml-labels"),
  })
  const frr = backend.kind === "frr-k8s" ? api.frrK8s({ namespace: backend.namespace, nodeName }) : sidecar
  const previous = { namespace: flags.text("frrk8s-namespace"), nodeName }
  const takenOver =
    backend.kind !== "frr-k8s" && previous.namespace !== ""
      ? takeOverFromFrrK8s(cluster, api.frrK8s(previous), previous, log)
      : undefined
  const system = startActorSystem({
    name: "speaker",
    environment: context.simulation?.environment ?? createRealEnvironment({ host: hostNetworkReader }),
    log,
    crashed: (...crash) => history.recordCrash(...crash),
  })
  const history = startHistory(system, context, { component: "speaker", name: nodeName })
  const captureHandler = createCaptureHandler(system, {
    isAllowed: flags.boolean("capture"),
    gossip: gossip && { address: gossip.bindAddress, port: gossip.bindPort },
    logLevel: context.logLevel,
  })
  const config: SpeakerConfig = omitUndefined({
    nodeName,
    api,
    threads: omitUndefined({
      ...threads,
      ...configureBgpThreads(frr, context.logLevel, takenOver),
      gossip: gossip && createThreadEntry("gossip", gossipWithKey),
    }),
    frr: backend.kind === "native" ? undefined : { mode: backend.kind, secrets: backend.secrets },
    loadBalancerClass: flags.text("lb-class") || undefined,
    ignoreExcludeLoadBalancer: flags.boolean("ignore-exclude-lb"),
    lastResortTaints: parseTaintKeys(flags.text("last-resort-taints")),
    healthChecks: context.simulation ? undefined : { hasJustBooted: uptime() < flags.number("boot-window-seconds") },
    livenessConfig,
    witness,
    memberlistLabels: gossip ? flags.text("ml-labels") : undefined,
    history: history.ref,
    nodeWatch: gossip && { gossipPort: gossip.bindPort ?? 7946 },
  })
  const entries = context.simulation?.inlineThreads(config.threads) ?? config.threads
  system.spawn({ id: "speaker", actor: speakerActor, config: { ...config, threads: entries } })
  const store = openConfigMapStore(cluster, namespace, probeConfigMap, log)
  const detector = context.simulation
    ? ({ kind: "inline", actor: conflictDetectorActor, config: {} } as const)
    : configureDetectorThread(context.logLevel)
  system.spawn({ id: "address-probe", actor: addressProbeActor, config: { nodeName, api, store, detector } })
  const speaker = createActorRef<SpeakerMessage>("/speaker")
  const querySpeaker = <Reply>(createRequest: (replyTo: ActorRef<Reply>) => SpeakerMessage, timeoutMs?: number) =>
    queryActor(system, speaker, createRequest, timeoutMs)
  secret?.follow((keyring) => system.send(speaker, { kind: "keyring", keyring }))
  let isSynced = false
  let isConfigured = false
  let hasJoinedGossip = false
  const queryStatus = async (query: StatusQuery = { services: "none" }) => {
    const reply = await querySpeaker<SpeakerStatus>((replyTo) => ({ kind: "status", query, replyTo }))
    isSynced ||= reply?.synced ?? false
    isConfigured ||= reply?.configuration.loaded ?? false
    const gossipStatus = reply?.gossip ?? "unknown"
    hasJoinedGossip ||= gossipStatus === "off" || (gossipStatus !== "unknown" && gossipStatus.settled)
    return reply
  }
  if (flags.boolean("address-sources") && !context.simulation)
    (await import("./source-agent.ts")).startSourceAgent(system, { cluster, api }, context, queryStatus)
  const bgpReadiness = createBgpReadiness(systemTime, takenOver)
  const queryDrainStatus = () => querySpeaker<DrainStatus>((replyTo) => ({ kind: "drain-status", replyTo }))
  const probeEndpoint = new ProbeEndpoint((service, probeNames, targets) =>
    querySpeaker<ProbeReply>(
      (replyTo) => ({ kind: "run-probes", service, probeNames, targets, replyTo }),
      probedWithinMs,
    ),
  )
  try {
    return await runUntilStopped({
      context,
      system,
      getNotReadyReason: async () => {
        if (bgpReadiness.isReady()) return undefined
        const current = await queryStatus()
        if (!isSynced) return "waiting for the initial sync with the API server"
        // Staying unready halts a rolling update, so the old speakers keep running with the last valid configuration.
        if (!isConfigured) return "the configuration is invalid, and this speaker has never loaded a valid one"
        // A rolling update must not stop the next speaker before this one can take over its addresses.
        if (!hasJoinedGossip) return secret?.getWaitReason() ?? "the speaker has not joined the gossip cluster yet"
        return bgpReadiness.getWaitReason(current?.awaitedPeers, current?.sessions)
      },
      metrics: () =>
        scrape(async (to) => {
          exportCommonMetrics(to, system, cluster)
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
          exportRealtimeMetrics(
            to,
            Object.entries(stepDowns).map(([thread, counter]) => [[thread], readStepDowns(counter)]),
          )
          const writes = api.writeCounts()
          exportWorkQueueMetrics(to, [
            ...(metrics ? listSpeakerQueues(metrics) : []),
            toWorkQueueMetrics("servicel2status", writes.servicel2statuses),
            toWorkQueueMetrics("servicebgpstatus", writes.servicebgpstatuses),
            toWorkQueueMetrics("ConfigurationStateController", writes.configurationstates),
          ])
          exportEventMetrics(to, api.eventCounts())
        }),
      access: createAccessCheck({ cluster, nonResourceURL: "/metrics" }),
      killGuard: requireToken(cluster, namespace, chaosAccount),
      guards: [requireDebugToken(cluster, namespace)],
      handlers: [
        async ({ path, query }) =>
          path === "/debug/status" ? jsonResponse(withTime(await queryStatus(parseStatusQuery(query)))) : undefined,
        async ({ path, query }) => {
          if (path !== "/debug/bgp/routes") return undefined
          const name = query.get("peer") ?? ""
          const routes = await querySpeaker<RoutesReport>((replyTo) => ({ kind: "routes", name, replyTo }))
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
      async beforeStop({ reason }) {
        // A reboot sends SIGTERM too, but deletes no Pod.
        const isRestart = reason === "SIGTERM" ? flags.boolean("assume-restart") || (await isPodDeleted()) : undefined
        await querySpeaker<{ readonly kind: "shut-down" }>((replyTo) => ({ kind: "shutdown", isRestart, replyTo }))
        await history.recordShutdown()
      },
    })
  } finally {
    secret?.stop()
    witness?.close()
    sidecar?.stop()
    await api.stop()
    await cluster.close()
  }
}

const createThreadEntry = (name: Parameters<typeof getThreadModule>[0], config: unknown) =>
  ({ kind: "module", url: getThreadModule(name), config }) as const

const configureDetectorThread = (logLevel: LogLevel) =>
  createThreadEntry(
    "address-probe",
    omitUndefined<AddressProbeThreadConfig>({
      logLevel,
      descriptors: createDescriptorTable(),
      excludeInterfaces: readExcludedInterfaces(),
    }),
  )

/** Returns the definitions of the BGP and BFD threads. In FRR mode there is no BFD thread, because FRR runs BFD itself. */
function configureBgpThreads(
  frr: FrrHost | undefined,
  logLevel: LogLevel,
  /** The backend starts when this resolves. */
  takenOver: Promise<unknown> | undefined,
): Pick<SpeakerConfig["threads"], "bgp" | "bfd"> {
  if (frr !== undefined) return { bgp: createFrrEntry(frr, takenOver) }
  const bgp: BgpThreadConfig = { logLevel }
  const bfd: BfdThreadConfig = {
    logLevel,
    descriptors: createDescriptorTable(),
    stepDowns: stepDowns.bfd,
  }
  return {
    bgp: createThreadEntry("bgp", takenOver?.then(() => bgp) ?? bgp),
    bfd: createThreadEntry("bfd", takenOver?.then(() => bfd) ?? bfd),
  }
}

function configureThreads(
  flags: SpeakerFlags,
  logLevel: LogLevel,
): Omit<SpeakerConfig["threads"], "gossip" | "bgp" | "bfd"> {
  const excludeInterfaces = readExcludedInterfaces()
  const packetLimit = flags.number("layer2-max-packets-per-second")
  if (packetLimit !== 0 && packetLimit < minPacketsPerSecond)
    throw new UserError(
      `--layer2-max-packets-per-second must be 0 or at least ${minPacketsPerSecond}, not ${packetLimit}`,
    )
  const layer2: Layer2ThreadConfig = omitUndefined({
    logLevel,
    descriptors: createDescriptorTable(),
    stepDowns: stepDowns.layer2,
    excludeInterfaces,
    repeatSeconds: flags.number("layer2-repeat-seconds") || undefined,
    maxPacketsPerSecond: packetLimit || undefined,
    promiscuousInterfaces: readInterfacePattern(flags, "layer2-promiscuous", "promiscuousInterfaces"),
    allMulticastInterfaces: readInterfacePattern(flags, "layer2-allmulti", "allMulticastInterfaces"),
  })
  const observer: ProbeThreadConfig = omitUndefined({
    logLevel,
    descriptors: createDescriptorTable(),
    excludeInterfaces,
  })
  return { layer2: createThreadEntry("layer2", layer2), observer: createThreadEntry("probe", observer) }
}

/** Reads and validates a flag that holds a regular expression for interface names. An empty value matches no interface. */
function readInterfacePattern(
  flags: SpeakerFlags,
  flag: "layer2-promiscuous" | "layer2-allmulti",
  field: InterfacePattern,
): string {
  const pattern = flags.text(flag)
  const compiled = compileInterfacePattern(field, pattern)
  if (!compiled.ok) throw new UserError(`${flag}: ${compiled.error.message}`)
  return pattern
}

/** Builds the gossip thread's configuration from the flags. Returns undefined if gossip is disabled. */
function configureGossip(flags: SpeakerFlags, nodeName: string, logLevel: LogLevel): GossipThreadConfig | undefined {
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
      version: nodeMetaVersion,
      macs: [],
      isLivenessOff: flags.boolean("layer2-liveness") ? undefined : true,
    }),
  }
  const resolved = resolveGossipConfig(config)
  if (!resolved.ok) throw new UserError(resolved.error)
  return config
}

const parseStatusQuery = (query: URLSearchParams): StatusQuery =>
  omitUndefined({
    service: query.get("service") ?? undefined,
    services: (["none", "announced", "all"] as const).find((choice) => choice === query.get("services")),
    continue: query.get("continue") ?? undefined,
  })

const withTime = (status: SpeakerStatus | undefined): SpeakerStatus | null =>
  status === undefined ? null : { ...status, nowMs: Date.now() }
