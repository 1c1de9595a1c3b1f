import type { SpeakerConfig } from "../../actors/speaker.ts"
import type { NetworkInterface } from "../../common/host-network.ts"
import type { NatTableApi } from "../../common/nat-tables.ts"
import { err, ok } from "../../common/result.ts"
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

export class MemoryTable<Rules> implements NatTableApi<Rules> {
  rules: Rules | undefined
  writes = 0
  /** That of the last write. */
  toggled: readonly string[] | undefined
  isDenied = false
  #written: Rules | undefined

  write(rules: Rules | undefined, toggled?: readonly string[]) {
    this.toggled = toggled
    if (this.isDenied) return err({ code: "EPERM", message: "denied" })
    this.rules = this.#written = rules
    return this.renew()
  }
  renew() {
    this.writes++
    return ok(undefined)
  }
  check() {
    return this.rules === this.#written && !this.isDenied ? ok(undefined) : err({ code: "ESTALE", message: "" })
  }
}

/** For a simulated speaker. */
export const natInMemory: NonNullable<SpeakerConfig["nat"]> = {
  openTables: () => ({ avoidance: new MemoryTable(), ping: new MemoryTable(), forgetFlows: () => ok(undefined) }),
  avoidance: "on",
  ping: "on",
}
