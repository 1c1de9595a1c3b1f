import { isDeepStrictEqual } from "node:util"
import type { ParsedService, ServiceEndpoints, ServiceKey } from "../../config/objects.ts"
import type { ClusterView } from "../../decisions/announcement/cluster-view.ts"
import type { PeersStatus } from "../peers/messages.ts"
import type { AnnouncerCache, CachedService } from "./cache.ts"
import type { SpeakerConfiguration } from "./configuration.ts"
import { isUnusable } from "./last-resort.ts"
import type { Layer2TableState } from "./layer2-table.ts"
import type { SpeakerMetrics } from "./messages.ts"
import { getWholeSnapshot, listAnnounced, listUnannounced, type OutageInput } from "./outages.ts"
import { selectView } from "../../decisions/api-address/service.ts"
import { apiKey } from "../../decisions/api-address/settings.ts"

interface MetricsSource {
  readonly cache: Pick<AnnouncerCache, "endpoints">
  readonly view: ClusterView | undefined
  readonly configuration: SpeakerConfiguration
  readonly layer2: Layer2TableState
  readonly bgp: PeersStatus
}

type Page = Pick<SpeakerMetrics, "announced" | "unannounced" | "remaining">

/** The metrics of one Service, and what they were computed from. */
interface Entry extends Required<Omit<Page, "remaining">> {
  readonly record: CachedService
  readonly input: OutageInput | undefined
  readonly service: ParsedService | undefined
  readonly endpoints: ServiceEndpoints | undefined
}

/** About 5 ms of work. */
const pageServices = 250
const none: readonly never[] = []

/** Keeps the metrics of each Service between scrapes, and computes them again if one of their inputs has changed. */
export class ServiceMetrics {
  readonly #entries = new Map<ServiceKey, Entry>()
  #input: OutageInput | undefined

  /** Call it after each decision. Most layer 2 Services have another leader, which reports on them. */
  update(key: ServiceKey, record: CachedService, nodeName: string): void {
    if (record.decided.some(({ announcement, leader = nodeName }) => announcement || leader === nodeName))
      this.#entries.set(key, {
        record,
        input: undefined,
        service: undefined,
        endpoints: undefined,
        announced: none,
        unannounced: none,
      })
    else this.#entries.delete(key)
  }

  /** Returns the metrics of `keys`, or of as many as it takes to compute `pageServices` of them anew. */
  read(state: MetricsSource, keys: readonly ServiceKey[] = [...this.#entries.keys()]): Page {
    const latest = buildInput(state)
    const input = this.#input !== undefined && isSameInput(this.#input, latest) ? this.#input : latest
    this.#input = input

    const announced: Entry["announced"][number][] = []
    const unannounced: Entry["unannounced"][number][] = []
    const page = input.view === undefined ? { announced } : { announced, unannounced }
    let computed = 0
    for (const key of keys) {
      let entry = this.#entries.get(key)
      if (entry === undefined) continue
      const { record } = entry
      const endpoints = state.cache.endpoints.get(key)
      if (entry.input !== input || entry.service !== record.service || entry.endpoints !== endpoints) {
        if (computed++ === pageServices) return { ...page, remaining: keys.slice(keys.indexOf(key)) }
        entry = {
          record,
          input,
          service: record.service,
          endpoints,
          announced: compact(listAnnounced(input, key, record)),
          unannounced: compact(listUnannounced(key === apiKey ? toApiInput(input) : input, record, endpoints)),
        }
        this.#entries.set(key, entry)
      }
      for (const one of entry.announced) announced.push(one)
      for (const one of entry.unannounced) unannounced.push(one)
    }
    return page
  }
}

function toApiInput(input: OutageInput): OutageInput {
  const view = input.view && selectView(apiKey, input.view)
  const { peers = [] } = input.snapshot ?? {}
  return { ...input, view, snapshot: view && { ...view.snapshot, peers } }
}

/** A list that has grown has room for 16 more items. */
const compact = <T>(list: readonly T[]): readonly T[] => (list.length === 0 ? none : list.slice())

const isSameInput = (a: OutageInput, b: OutageInput): boolean =>
  a.view === b.view && a.snapshot === b.snapshot && isDeepStrictEqual([a.peers, a.layer2], [b.peers, b.layer2])

function buildInput({ view, configuration, layer2: { report }, bgp }: MetricsSource): OutageInput {
  const unresolved = new Set(bgp.sessions.flatMap(({ name, failure }) => (failure?.kind === "unresolved" ? name : [])))
  return {
    view,
    snapshot: view && getWholeSnapshot(configuration, view),
    peers: configuration.snapshot?.peers.filter(({ name }) => !unresolved.has(name)) ?? [],
    layer2: report && {
      isDenied: report.isDenied === true,
      usable: report.interfaces.filter((name) => !isUnusable(name, report)),
    },
  }
}
