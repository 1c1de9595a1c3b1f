import type { Log } from "../../common/log.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { parseFrrSessionState } from "../../config/frr-host.ts"
import { isObject, type JsonObject, asArray, asNumber, parseJson, asString } from "../../common/json.ts"
import type { Result } from "../../common/result.ts"
import { exportBfdMetrics, type BfdSessionCounters } from "../metrics/bfd.ts"
import { exportBgpSessionMetrics } from "../metrics/bgp.ts"
import type { MetricsExporter } from "../metrics/exporter.ts"
import { type HttpHandler, textResponse } from "../http/serve.ts"
import { showBgpNeighborsCommand, parseFrrNeighbors } from "./neighbors.ts"
import type { FrrDaemon } from "./vty.ts"

/** Runs a VTY command on an FRR daemon, and returns its output. */
export type FrrQuery = (daemon: FrrDaemon, command: string) => Promise<Result<string, string>>

/** The BGP port that the metrics show for a disconnected session, because FRR reports no port for such a session. */
const defaultPort = 179

/** Exports FRR's counters under MetalLB's metric names. A daemon that does not respond is logged and skipped. */
export async function exportFrrMetrics(exporter: MetricsExporter, query: FrrQuery, log: Log): Promise<void> {
  const fetchOutput = async (daemon: FrrDaemon, command: string, description: string): Promise<string> => {
    const response = await query(daemon, command)
    if (response.ok) return response.value
    log.error(`failed to fetch ${description} from FRR`, { error: response.error })
    return ""
  }
  const [neighbors, paths, counters] = await Promise.all([
    fetchOutput("bgpd", showBgpNeighborsCommand, "BGP neighbors"),
    fetchOutput("bfdd", "show bfd peers json", "BFD peers"),
    fetchOutput("bfdd", "show bfd peers counters json", "BFD peers counters"),
  ])
  exportBgpSessionMetrics(
    exporter,
    parseFrrNeighbors(neighbors).map(({ at, vrf, port = defaultPort, session }) => {
      const { state, prefixesSent = 0, messages } = session
      return omitUndefined({
        address: at,
        port,
        state,
        prefixesSent,
        updatesSent: messages?.sent.updates ?? 0,
        messages,
        transport: vrf === undefined ? {} : { vrf },
      })
    }),
  )
  exportBfdMetrics(exporter, parseBfdPeers(paths, counters))
}

/** Joins bfdd's separate outputs for states and counters. */
function parseBfdPeers(states: string, counters: string): readonly BfdSessionCounters[] {
  const parseObjects = (response: string) => asArray(parseJson(response)).filter(isObject)
  const getSessionKey = ({ peer, local, vrf, interface: device, multihop }: JsonObject) =>
    JSON.stringify([peer, local, vrf, device, multihop])
  const counted = new Map(parseObjects(counters).map((entry) => [getSessionKey(entry), entry]))
  return parseObjects(states).map((path) => {
    const readCounter = (name: string): number => asNumber(counted.get(getSessionKey(path))?.[name])
    return {
      peer: asString(path["peer"]),
      vrf: asString(path["vrf"]) || "default",
      state: parseFrrSessionState("", asString(path["status"])).bfd ?? "down",
      counters: {
        controlPacketInput: readCounter("control-packet-input"),
        controlPacketOutput: readCounter("control-packet-output"),
        echoPacketInput: readCounter("echo-packet-input"),
        echoPacketOutput: readCounter("echo-packet-output"),
        sessionUpEvents: readCounter("session-up"),
        sessionDownEvents: readCounter("session-down"),
        notifications: readCounter("zebra-notifications"),
      },
    }
  })
}

const daemons: readonly FrrDaemon[] = ["watchfrr", "zebra", "bgpd", "bfdd", "staticd"]

/** Serves `/livez`, which MetalLB's manifests use to check that all FRR daemons run. */
export function createFrrLivenessHandler(query: FrrQuery): HttpHandler {
  return async ({ path }) => {
    if (path !== "/livez") return undefined
    const responses = await Promise.all(
      daemons.map(async (daemon) => ({ daemon, response: await query(daemon, "show version") })),
    )
    const silent = responses.filter(({ response }) => !response.ok).map(({ daemon }) => daemon)
    return silent.length === 0 ? textResponse("ok") : textResponse(`not running: ${silent.join(", ")}`, 404)
  }
}
