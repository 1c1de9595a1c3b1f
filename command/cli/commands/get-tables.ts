import { listSourceProblems } from "../../admin/address-sources.ts"
import { sourceDefaults } from "../../../config/resources/address-source.ts"
import { asNumber, getObjectAt, type JsonObject } from "../../../common/json.ts"
import { parseSourceObject } from "../../../kubernetes/client/writers/source-store.ts"
import type { ResourceType } from "../../admin/connect/target.ts"
import type { SessionModel, ViewModel } from "../../ui/model/view-model.ts"
import { formatServiceAge, formatAnnouncers, getServiceStatus } from "../../ui/terminal/service-text.ts"

/** Values by column title. Undefined is printed as `<unknown>`, an empty string as `<none>`. */
type Cells = Readonly<Record<string, string | number | undefined>>

export interface Row {
  /** The row as printed in JSON and YAML. Fields that could not be read are omitted. */
  readonly item: { readonly name: string; readonly [field: string]: unknown }
  readonly columns: Cells
  readonly wide: Cells
}

type Listing = (
  model: ViewModel,
  couldRead: (...kinds: readonly string[]) => boolean,
  objects: readonly JsonObject[],
) => readonly Row[]

const listServices: Listing = (model, couldRead) =>
  model.services.map((service) => {
    const { key, addresses, pool, ports, problem } = service
    const [namespace, name = ""] = key.split("/")
    const seen = getServiceStatus(service)
    // A speaker's status objects go with its Pod, so during a restart their absence says nothing.
    const isUnasked = !couldRead("restart") || (service.layer2.length > 0 && !couldRead("stand-ins"))
    const status = seen === "Unannounced" && isUnasked ? "Unknown" : seen
    const known = couldRead("ServiceL2Status", "ServiceBGPStatus") ? service : undefined

    return {
      item: {
        namespace,
        name,
        status,
        addresses,
        pool,
        ports,
        layer2Nodes: couldRead("ServiceL2Status") ? service.layer2 : undefined,
        bgpNodes: known?.bgp,
        problem,
      },
      columns: {
        NAMESPACE: namespace,
        NAME: name,
        STATUS: status,
        ADDRESS: addresses.join(),
        VIA: formatAnnouncers(service) || (known && ""),
        PORTS: ports?.join(),
        AGE: formatServiceAge(service, model.atMs),
      },
      wide: { POOL: pool ?? "", PEERS: known && (known.routers ?? []).join(), PROBLEM: problem ?? (known && "") },
    }
  })

const listPools: Listing = (model, couldRead) =>
  model.pools.map(({ name, autoAssign, keepHostBits, ranges, usage: counted, claims = [], ignored }) => {
    const usage = couldRead("Service") ? counted : undefined
    const addresses = ranges.map(({ text }) => text)
    const listed = claims.slice(0, 3).map(({ address, service }) => `${service}=${address}`)
    if (claims.length > listed.length) listed.push("…")
    const recorded = couldRead("ConfigMap") ? usage : undefined
    return {
      item: {
        name,
        autoAssign,
        keepHostBits,
        addresses,
        usage: recorded ?? usage?.map(({ awaited: _awaited, retained: _retained, ...known }) => known),
        claims: recorded && claims,
        ignored,
      },
      columns: {
        NAME: name,
        FAMILY: counted.map(({ family }) => family).join(),
        ASSIGNED: usage?.map(({ assigned }) => assigned).join(),
        FREE:
          ignored && counted.length === 0
            ? "ignored"
            : usage?.map(({ free }) => (free < 1e9 ? free : free.toExponential(1))).join(),
        "AUTO-ASSIGN": String(autoAssign),
        RESERVED: usage?.map(({ reserved }) => reserved).join(),
        AWAITED: recorded?.map(({ awaited }) => awaited).join(),
        RETAINED: recorded?.map(({ retained }) => retained).join(),
      },
      wide: { ADDRESSES: addresses.join(), "KEEP-HOST-BITS": keepHostBits ?? "", CLAIMS: recorded && listed.join() },
    }
  })

const listAddressSources: Listing = (_model, _couldRead, objects) =>
  objects.map(parseSourceObject).map((source) => {
    const { name, spec, status } = source
    const { dhcp } = getObjectAt(spec)
    const maximum = asNumber(getObjectAt(dhcp)["maximum"]) || sourceDefaults.maximum
    const [problem] = listSourceProblems(source)
    return {
      item: { name, ...status },
      columns: {
        NAME: name,
        STATUS: problem?.reason ?? "Ready",
        LEASES: dhcp === undefined ? "" : `${status.leases?.length ?? 0}/${maximum}`,
        PREFIX: status.prefix ?? "",
        NODE: status.node ?? "",
      },
      wide: { PROBLEM: problem?.message ?? "" },
    }
  })

const listPeers: Listing = (model, couldRead) =>
  model.routers.map(({ name, address, asn }) => {
    const sessions = couldRead("BGPSessionState") ? model.sessions.filter(({ router }) => router === name) : undefined
    const down = sessions?.filter(({ up }) => !up)
    return {
      item: { name, address, asn, sessions },
      columns: { NAME: name, ADDRESS: address, ASN: asn, "SESSIONS-UP": sessions && formatSessionsUp(sessions) },
      wide: {
        "DOWN-ON": down?.map(({ node }) => node).join(),
        "LAST-ERROR": down && (down.find((session) => session.lastError)?.lastError ?? ""),
      },
    }
  })

const speakerStates = {
  ready: "Ready",
  "not-ready": "NotReady",
  silent: "Unreachable",
  none: "None",
  "not-known": "Unknown",
  "no-records": "Unknown",
}

const listNodes: Listing = (model, couldRead) =>
  model.nodes.map(({ name, addresses, speaker: state, problem: ineligibleReason }) => {
    const speaker = speakerStates[state]
    const sessions = couldRead("BGPSessionState") ? model.sessions.filter(({ node }) => node === name) : undefined
    const count = (protocol: "layer2" | "bgp", kind: string) =>
      couldRead("Service", kind)
        ? model.services.filter((service) => service[protocol].includes(name)).length
        : undefined
    const layer2Services = count("layer2", "ServiceL2Status")
    const bgpServices = count("bgp", "ServiceBGPStatus")
    return {
      item: { name, addresses, speaker, ineligibleReason, layer2Services, bgpServices, sessions },
      columns: {
        NAME: name,
        SPEAKER: ineligibleReason === undefined ? speaker : `${speaker},Ineligible`,
        "L2-SERVICES": layer2Services,
        "BGP-SERVICES": bgpServices,
        "SESSIONS-UP": sessions && formatSessionsUp(sessions),
      },
      wide: { ADDRESS: addresses.join(), REASON: ineligibleReason ?? "" },
    }
  })

const formatSessionsUp = (sessions: readonly SessionModel[]): string =>
  `${sessions.filter(({ up }) => up).length}/${sessions.length}`

/** The functions that build the table rows of `troupe get`, by resource type. */
export const resourceListings: Readonly<Record<ResourceType, Listing>> = {
  service: listServices,
  pool: listPools,
  source: listAddressSources,
  peer: listPeers,
  node: listNodes,
}
