import { TokenBucket } from "../../../common/token-bucket.ts"
import type { NodeEvent, ServiceEvent } from "../../../config/cluster-api.ts"
import type { Time } from "../connection/time.ts"

/** Aggregates bursts of Service Events, as after a node failure, into one Event of the Node. */
export interface EventAggregator {
  /**
   * Returns true if the Event may be recorded on its Service.
   * Otherwise, the Event is counted in a summary Event on the Node.
   */
  shouldRecordSeparately(event: ServiceEvent): boolean
  stop(): void
}

/** The Events with the same component, node, type and reason. */
interface EventGroup {
  readonly bucket: TokenBucket
  /** The number of Events that are waiting to be combined into the next summary Event. */
  count: number
  first: ServiceEvent | undefined
  cancel: (() => void) | undefined
}

/** How many similar Events in a burst are recorded individually. Further Events are combined into a summary Event. */
const burst = 100
const refillMs = 100
const summaryDelayMs = 1000
const maxGroups = 64

/** Creates an aggregator that groups Events by component, node, type and reason. */
export function createEventAggregator(time: Time, record: (event: NodeEvent) => void): EventAggregator {
  const groups = new Map<string, EventGroup>()

  function getGroup({ component, summaryNode, type, reason }: ServiceEvent): EventGroup {
    const identity = [component, summaryNode, type, reason].join("\0")
    const known = groups.get(identity)
    if (known !== undefined) return known
    const fresh: EventGroup = {
      bucket: new TokenBucket(burst, refillMs),
      count: 0,
      first: undefined,
      cancel: undefined,
    }
    const [oldest] = groups.keys()
    if (groups.size >= maxGroups && oldest !== undefined) {
      groups.get(oldest)?.cancel?.()
      groups.delete(oldest)
    }
    groups.set(identity, fresh)
    return fresh
  }

  function summarize(group: EventGroup): void {
    const { count, first } = group
    group.count = 0
    group.first = undefined
    group.cancel = undefined
    if (first?.summaryNode === undefined) return
    const { type, reason, component, key, message, summaryNode: node } = first
    const summary =
      count === 1
        ? `rate limiting omitted 1 Event with the reason ${reason}. That Event was for Service ${key}: ${message}`
        : `rate limiting omitted ${count} Events with the reason ${reason}. The first was for Service ${key}: ${message}`
    record({ node, type, reason, component, message: summary })
  }

  return {
    shouldRecordSeparately(event) {
      if (event.summaryNode === undefined) return true
      const group = getGroup(event)
      if (group.bucket.take(time.monotonicMs())) return true
      group.count++
      group.first ??= event
      group.cancel ??= time.after(summaryDelayMs, () => summarize(group))
      return false
    },
    stop() {
      for (const { cancel } of groups.values()) cancel?.()
    },
  }
}
