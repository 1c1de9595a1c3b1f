import {
  type AddressProbeResult,
  decodeProbeRequest,
  decodeProbeResult,
  encodeProbeResult,
  probeConfigMap,
} from "../../config/address-probes.ts"
import type { ClusterApi } from "../../config/cluster-api.ts"
import type { ConfigMapData, ConfigMapStore } from "../../config/config-map-store.ts"
import { hasProbeAnnotation } from "../../config/pools.ts"
import type { Actor, ActorContext, ThreadEntry } from "../../supervision/actor.ts"
import type { ActorRef } from "../../supervision/reference.ts"
import type { DetectConflictRequest } from "./conflict-detector.ts"

export interface AddressProbeConfig {
  readonly nodeName: string
  readonly api: Pick<ClusterApi, "watch">
  readonly store: ConfigMapStore
  readonly detector: ThreadEntry<DetectConflictRequest>
}

type Message =
  | { readonly kind: "configuration"; readonly isEnabled: boolean }
  | { readonly kind: "config-map"; readonly data: ConfigMapData }
  | { readonly kind: "detector-started" | "probe-finished" }

interface AddressProbeState {
  readonly config: AddressProbeConfig
  readonly configurationWatch: { stop(): void }
  active?:
    | {
        readonly detector: ActorRef<DetectConflictRequest>
        readonly watch: { stop(): Promise<void> }
        isReady: boolean
      }
    | undefined
  data: ConfigMapData
  lastRequestId?: string
  isBusy: boolean
}

const detectTimeoutMs = 2_000

/** Checks by ARP or NDP whether another host already uses an address, when the controller asks this node to do so. */
export const addressProbeActor: Actor<AddressProbeConfig, AddressProbeState, Message> = {
  kind: "address-probe",
  supervision: {
    strategy: "one_for_one",
    intensity: { restarts: Number.POSITIVE_INFINITY, withinMs: 60_000 },
    backoff: { minMs: 100, maxMs: 30_000, jitter: 0.2 },
  },
  start(config, context) {
    const configurationWatch = config.api.watch(
      { configuration: true },
      {
        configuration: ({ pools }) =>
          context.send(context.self, { kind: "configuration", isEnabled: pools.some(hasProbeAnnotation) }),
        synced: () => undefined,
      },
    )
    return { config, configurationWatch, data: {}, isBusy: false }
  },
  receive(state, message, context) {
    if (message.kind === "configuration") setEnabled(state, message.isEnabled, context)
    else if (message.kind === "config-map") state.data = message.data
    else if (message.kind === "probe-finished") state.isBusy = false
    else if (state.active !== undefined) state.active.isReady = true
    void handleRequest(state, context)
    return state
  },
  async stop({ configurationWatch, active }) {
    configurationWatch.stop()
    await active?.watch.stop()
  },
}

function setEnabled(state: AddressProbeState, isEnabled: boolean, context: ActorContext<Message>): void {
  const { config, active } = state
  // Run the probe thread and watch for requests only while a pool has the annotation `troupe.dev/probe-before-assign`.
  if (isEnabled) {
    state.active ??= {
      detector: context.spawnThread({
        id: "detector",
        entry: config.detector,
        started: () => ({ kind: "detector-started" }),
      }),
      watch: config.store.watch((stored) =>
        context.send(context.self, { kind: "config-map", data: stored?.data ?? {} }),
      ),
      isReady: false,
    }
  } else if (active !== undefined) {
    context.stop(active.detector)
    void active.watch.stop()
    state.active = undefined
  }
}

/** Checks whether an address is already in use, if the controller has sent this node a new request to do so. */
async function handleRequest(state: AddressProbeState, context: ActorContext<Message>): Promise<void> {
  const { config, active, data } = state
  const { nodeName, store } = config
  // Read the controller's request to probe an address for conflicts. The request and the results share one ConfigMap.
  const request = decodeProbeRequest(data)
  if (state.isBusy || !active?.isReady || !request?.nodes.includes(nodeName)) return
  if (request.id === state.lastRequestId || decodeProbeResult(data, request, nodeName) !== undefined) return
  state.lastRequestId = request.id
  state.isBusy = true
  const result = await context.ask<DetectConflictRequest, AddressProbeResult>(
    active.detector,
    (replyTo) => ({ kind: "detect", address: request.address, replyTo }),
    detectTimeoutMs,
  )
  const written = await store.patch(encodeProbeResult(request, nodeName, result.ok ? result.value : { kind: "failed" }))
  if (!written.ok)
    context.log.warn("cannot report the result of an address conflict probe to the controller", {
      configMap: probeConfigMap,
      error: written.error,
    })
  context.send(context.self, { kind: "probe-finished" })
}
