import type { SpeakerConfig } from "../../actors/speaker.ts"
import { setOrDelete } from "../../common/collections.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import type { AvoidedAddress, PingHead, Sources } from "../../common/nat-tables.ts"
import { err, ok } from "../../common/result.ts"
import type { Entries, TableApi } from "../../common/table-api.ts"
import type { EndpointSliceEntry, ParsedService } from "../../config/objects.ts"
import type { ServedAddress } from "../../decisions/nat/address.ts"
import { parseService } from "../../kubernetes/client/watch/parse/service.ts"
import type { Ip } from "../../protocols/ip.ts"

export const serviceIp = "192.0.2.200" as Ip

/** Returns the Pod 10.0.0.N on the node nN. */
export const pod = (n: number, more: Partial<EndpointSliceEntry> = {}): EndpointSliceEntry => ({
  addresses: [`10.0.0.${n}`],
  nodeName: `n${n}`,
  ports: [{ name: "", protocol: "TCP", port: 8080 }],
  ...more,
})

/** Returns an address that this node announces for a Service with port 80. */
export const buildServed = (
  endpoints: readonly EndpointSliceEntry[],
  service: Partial<ParsedService> = {},
): ServedAddress => ({
  services: [
    {
      service: { ...parseService({ spec: { ports: [{ port: 80 }] } }), ...service },
      endpoints: { key: "/", endpoints },
    },
  ],
  announced: "here",
  isRouted: false,
  isLeased: false,
})

export const buildLink = (name: string, ...prefixes: readonly string[]): NetworkInterface => ({
  name,
  index: 2,
  mac: new Uint8Array(6),
  up: true,
  broadcast: true,
  noArp: false,
  loopback: name === "lo",
  hasMaster: false,
  addresses: prefixes.map((text) => ({
    address: text.split("/")[0] ?? "",
    prefixLength: Number(text.split("/")[1]),
    tentative: false,
  })),
})

class MemoryTable<Head, Entry> implements TableApi<Head, Entry> {
  /** Undefined without a table. */
  entries: Map<string, Entry> | undefined
  head: Head | undefined
  writes = 0
  /** The addresses of the last write. */
  changed: readonly string[] = []
  isDenied = false
  #written: Map<string, Entry> | undefined

  create(head: Head, entries: Entries<Entry>) {
    if (this.isDenied) return denied
    this.entries = this.#written = new Map()
    return this.update(head, entries)
  }
  update(head: Head, changes: Entries<Entry>) {
    for (const [ip, entry] of changes) if (this.entries) setOrDelete(this.entries, ip, entry)
    Object.assign(this, { head, changed: [...changes.keys()], writes: this.writes + 1 })
    return this.check()
  }
  remove() {
    if (this.isDenied) return denied
    this.entries = this.#written = this.head = undefined
    return ok(void this.writes++)
  }
  check() {
    return this.entries === this.#written && !this.isDenied ? ok(undefined) : err({ code: "ESTALE", message: "" })
  }
}

const denied = err({ code: "EPERM", message: "denied" })

export const openMemoryTables = () => ({
  avoidance: new MemoryTable<null, AvoidedAddress>(),
  ping: new MemoryTable<PingHead, Sources>(),
  loop: new MemoryTable<readonly string[], true>(),
  apiServer: new MemoryTable<string, readonly number[]>(),
  readCounts: () => ok({ seen: 1, crowded: 0 }),
  forgetFlows: () => ok(undefined),
})

/** For a simulated speaker. */
export const natInMemory: NonNullable<SpeakerConfig["nat"]> = {
  openTables: openMemoryTables,
  sendSyn: () => undefined,
  avoidance: "on",
  ping: "on",
}
