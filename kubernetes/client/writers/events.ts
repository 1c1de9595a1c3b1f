import { TokenBucket } from "../../../common/token-bucket.ts"
import { computeBackoffMs } from "../../../common/backoff.ts"
import { formatTimestamp } from "../../../common/timestamp.ts"
import { randomBytes } from "node:crypto"
import { setLruEntry } from "../../../common/collections.ts"
import type { NodeEvent, ServiceEvent } from "../../../config/cluster-api.ts"
import { escapeControlCharacters } from "../../../common/plain-text.ts"
import type { ApiClient } from "../connection/api-client.ts"
import { createEventAggregator } from "./event-aggregator.ts"
import { apiBackoff, sleep, type Time } from "../connection/time.ts"
import type { ObjectOf } from "../../objects.ts"
import { eventCollection } from "../connection/collections.ts"
import { requestObject } from "../connection/requests.ts"

/**
 * Records Kubernetes Events in the background, like client-go. It counts repeated Events. Each Service has a burst of 25, plus one
 * every five minutes. The queue holds 20,000, and sends four at a time.
 */
export interface EventRecorder {
  record(event: ServiceEvent): void
  recordOnNode(event: NodeEvent): void
  counts(): EventCounts
  stop(): Promise<void>
}

/** The numbers of Kubernetes Events, by outcome. */
export interface EventCounts {
  readonly written: number
  /** The number of Events that were not sent, because their object had reached its rate limit. */
  readonly suppressed: number
  /** The number of Events that were only counted in a summary Event, because too many similar ones occurred at once. */
  readonly gathered: number
  /** The number of Events that were dropped, because the queue was full or the API server rejected them. */
  readonly lost: number
}

/** A Kubernetes Event, together with the Service or Node that the Event is about. */
interface ObjectEvent extends Pick<ServiceEvent, "type" | "reason" | "message" | "component"> {
  readonly object: {
    readonly kind: "Service" | "Node"
    /** The namespace of the involved object. Absent for a Node. */
    readonly namespace?: string
    readonly name: string
    readonly uid: string
  }
}

interface EventSeries {
  readonly namespace: string
  /** The name of the Event object. If that object expires, a new one is created under a new name. */
  name: string
  readonly first: string
  /** The monotonic time of the last Event. */
  lastMs: number
  count: number
  isCreated: boolean
}

interface QueuedEvent {
  readonly event: ObjectEvent
  readonly series: EventSeries
  readonly count: number
  readonly last: string
}

interface Lane {
  readonly queue: QueuedEvent[]
  sending: Promise<void> | undefined
}

/** The number of Events that one Kubernetes object can get before its rate limit applies. */
const burst = 25
/** Once a Kubernetes object has reached its rate limit, it gets only one new Event per this interval. */
const refillMs = 300_000
// The maximum number of queued Events. It is enough for a controller's initial sync of a large cluster.
const queueLimit = 20_000
const laneCount = 4
/** How many distinct Events a recorder keeps, so that it can count their repetitions. */
export const rememberedEvents = 4096
/** By default, the API server deletes an Event an hour after its last change. */
const seriesTtlMs = 3_600_000
const messageLimit = 1024
/** The namespace for Events of cluster-scoped objects. */
const nodeEventNamespace = "default"
const attempts = 6

export function createEventRecorder(cluster: ApiClient, time: Time): EventRecorder {
  const seriesByIdentity = new Map<string, EventSeries>()
  const buckets = new Map<string, TokenBucket>()
  // Events are sent through several parallel queues ("lanes"), each of which sends one Event at a time. All Events of one object
  // use the same queue, so they stay in order.
  const lanes: Lane[] = Array.from({ length: laneCount }, () => ({ queue: [], sending: undefined }))
  let waiting = 0
  const stopped = new AbortController()
  const counts = { written: 0, suppressed: 0, gathered: 0, lost: 0 }
  const aggregator = createEventAggregator(time, recordOnNode)

  /** Records an Event on a Node. As in kubelet's Events, `involvedObject.uid` is the Node's name. */
  function recordOnNode({ node, ...event }: NodeEvent): void {
    enqueue({ ...event, object: { kind: "Node", name: node, uid: node } })
  }

  function record({ key, uid, ...event }: ServiceEvent): void {
    if (stopped.signal.aborted) return
    if (!aggregator.shouldRecordSeparately({ key, uid, ...event })) {
      counts.gathered++
      return
    }
    const [namespace = "", name = ""] = key.split("/")
    enqueue({ ...event, object: { kind: "Service", namespace, name, uid } })
  }

  function enqueue(event: ObjectEvent): void {
    if (stopped.signal.aborted) return
    const nowMs = time.monotonicMs()
    dropExpired(seriesByIdentity, ({ lastMs }) => nowMs - lastMs >= seriesTtlMs)
    dropExpired(buckets, (bucket) => bucket.readyMs(burst) <= nowMs)
    const last = formatTimestamp(time.wallMs())
    const { kind, namespace = "", name, uid } = event.object
    const object = [kind, namespace, name, uid].join("\0")
    const identity = [event.component, object, event.type, event.reason, event.message].join("\0")
    const series = seriesByIdentity.get(identity) ?? startSeries(event, last)
    series.count++
    series.lastMs = nowMs
    setLruEntry(seriesByIdentity, identity, series, rememberedEvents)
    // A rate-limited Event is not sent, but it is included in the `count` of the next identical Event.
    if (!takeObjectToken(`${event.component}\0${object}`)) counts.suppressed++
    else if (waiting >= queueLimit) counts.lost++
    else {
      const lane = selectLane(`${namespace}/${name}`)
      lane.queue.push({ event, series, count: series.count, last })
      waiting++
      lane.sending ??= send(lane)
    }
  }

  function startSeries({ object }: ObjectEvent, first: string): EventSeries {
    const name = `${object.name}.${randomBytes(8).toString("hex")}`
    return { namespace: object.namespace ?? nodeEventNamespace, name, first, lastMs: 0, count: 0, isCreated: false }
  }

  function takeObjectToken(object: string): boolean {
    const bucket = buckets.get(object) ?? new TokenBucket(burst, refillMs)
    setLruEntry(buckets, object, bucket, rememberedEvents)
    return bucket.take(time.monotonicMs())
  }

  function selectLane(key: string): Lane {
    let hash = 0
    for (let i = 0; i < key.length; i++) hash = (hash * 31 + key.charCodeAt(i)) | 0
    return lanes[Math.abs(hash % laneCount)] as Lane
  }

  async function send(lane: Lane): Promise<void> {
    for (let work = lane.queue.shift(); work !== undefined; work = lane.queue.shift()) {
      waiting--
      counts[(await write(work)) ? "written" : "lost"]++
    }
    // Mark the queue as idle. Do not `await` between the loop and this line, or a new Event could be left unsent.
    lane.sending = undefined
  }

  async function write(work: QueuedEvent): Promise<boolean> {
    for (let attempt = 0; attempt < attempts && !stopped.signal.aborted; attempt++) {
      const response = work.series.isCreated ? await raiseCount(work) : await create(work)
      if (response.ok) {
        work.series.isCreated = true
        return true
      }
      const { error } = response
      if (error.kind === "refused") {
        if (error.status === 404 && work.series.isCreated) {
          // The Event object has expired, so a new one is created.
          work.series.isCreated = false
          work.series.name = startSeries(work.event, work.last).name
          continue
        }
        if (error.reason === "AlreadyExists" && !work.series.isCreated) {
          // The Event object already exists: an earlier create request succeeded, but its response was lost.
          work.series.isCreated = true
          continue
        }
        // Do not retry after a 4xx status other than 429. The request would fail again, for example in a terminating namespace.
        if (error.status < 500 && error.status !== 429) return false
      }
      const retryAfterMs = error.kind === "refused" ? (error.retryAfterMs ?? 0) : 0
      await sleep(time, Math.max(retryAfterMs, computeBackoffMs(apiBackoff, attempt, time.random())), stopped.signal)
    }
    return false
  }

  const create = (work: QueuedEvent) =>
    requestObject(cluster, eventCollection(work.series.namespace), {
      verb: "create",
      body: buildEventObject(work),
      signal: stopped.signal,
    })

  const raiseCount = ({ series, count, last }: QueuedEvent) =>
    requestObject(cluster, eventCollection(series.namespace), {
      verb: "patch",
      name: series.name,
      contentType: "application/strategic-merge-patch+json",
      body: { count, lastTimestamp: last },
      signal: stopped.signal,
    })

  return {
    record,
    recordOnNode,
    counts: () => ({ ...counts }),
    async stop() {
      stopped.abort()
      aggregator.stop()
      await Promise.all(lanes.flatMap(({ sending }) => sending ?? []))
    },
  }
}

/** Deletes the oldest entries of an LRU map, up to the first that is still needed. */
function dropExpired<Value>(map: Map<string, Value>, isExpired: (value: Value) => boolean): void {
  for (const [key, value] of map) {
    if (!isExpired(value)) return
    map.delete(key)
  }
}

function buildEventObject({ event, series, count, last }: QueuedEvent): ObjectOf<"Event"> {
  return {
    apiVersion: "v1",
    kind: "Event",
    metadata: { name: series.name, namespace: series.namespace },
    involvedObject: { apiVersion: "v1", ...event.object },
    type: event.type,
    reason: event.reason,
    message: escapeControlCharacters(event.message).slice(0, messageLimit),
    source: { component: event.component },
    reportingComponent: event.component,
    reportingInstance: "",
    firstTimestamp: series.first,
    lastTimestamp: last,
    count,
  }
}
