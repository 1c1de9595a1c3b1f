import { frrSession } from "../../config/frr-host.ts"
import { isObject, type JsonObject, listOf, numberOf, parseJson, textOf } from "../../kubernetes/client/json.ts"
import type { Result } from "../../common/result.ts"
import type { Log } from "../../supervision/actor.ts"
import { bfdMetrics, type CountedPath } from "../metrics/bfd.ts"
import { countedMetrics } from "../metrics/bgp.ts"
import type { Exporter } from "../metrics/exporter.ts"
import { type Handler, text } from "../http/serve.ts"
import { askNeighbours, neighboursIn } from "./neighbours.ts"
import type { FrrDaemon } from "./vty.ts"

export type AskFrr = (daemon: FrrDaemon, command: string) => Promise<Result<string, string>>

/** FRR does not know the port of a session without a connection. Nearly every BGPPeer has this one. */
const usualPort = 179

/** FRR's own numbers by the names of MetalLB's exporter. A daemon that does not answer has none, and the log says why. */
export async function frrMetrics(to: Exporter, ask: AskFrr, log: Log): Promise<void> {
  const answerOf = async (daemon: FrrDaemon, command: string, what: string): Promise<string> => {
    const answer = await ask(daemon, command)
    if (answer.ok) return answer.value
    log.error(`failed to fetch ${what} from FRR`, { error: answer.error })
    return ""
  }
  const [neighbours, paths, counters] = await Promise.all([
    answerOf("bgpd", askNeighbours, "BGP neighbors"),
    answerOf("bfdd", "show bfd peers json", "BFD peers"),
    answerOf("bfdd", "show bfd peers counters json", "BFD peers counters"),
  ])
  countedMetrics(
    to,
    neighboursIn(neighbours).map(({ at, vrf, port = usualPort, session }) => {
      const { state, prefixesSent = 0, messages } = session
      return {
        address: at,
        port,
        state,
        prefixesSent,
        updatesSent: messages?.sent.updates ?? 0,
        ...(messages && { messages }),
        transport: vrf === undefined ? {} : { vrf },
      }
    }),
  )
  bfdMetrics(to, pathsIn(paths, counters))
}

/** bfdd tells states and counters apart. */
function pathsIn(states: string, counters: string): readonly CountedPath[] {
  const objectsIn = (answer: string) => listOf(parseJson(answer)).filter(isObject)
  const identity = ({ peer, local, vrf, interface: device, multihop }: JsonObject) =>
    JSON.stringify([peer, local, vrf, device, multihop])
  const counted = new Map(objectsIn(counters).map((one) => [identity(one), one]))
  return objectsIn(states).map((path) => {
    const count = (name: string): number => numberOf(counted.get(identity(path))?.[name])
    return {
      peer: textOf(path["peer"]),
      vrf: textOf(path["vrf"]) || "default",
      state: frrSession("", textOf(path["status"])).bfd ?? "down",
      counters: {
        controlPacketInput: count("control-packet-input"),
        controlPacketOutput: count("control-packet-output"),
        echoPacketInput: count("echo-packet-input"),
        echoPacketOutput: count("echo-packet-output"),
        sessionUpEvents: count("session-up"),
        sessionDownEvents: count("session-down"),
        notifications: count("zebra-notifications"),
      },
    }
  })
}

const daemons: readonly FrrDaemon[] = ["watchfrr", "zebra", "bgpd", "bfdd", "staticd"]

/** `/livez`, which MetalLB's manifests ask whether all of FRR runs. */
export function frrLiveness(ask: AskFrr): Handler {
  return async ({ path }) => {
    if (path !== "/livez") return undefined
    const answers = await Promise.all(
      daemons.map(async (daemon) => ({ daemon, answer: await ask(daemon, "show version") })),
    )
    const silent = answers.filter(({ answer }) => !answer.ok).map(({ daemon }) => daemon)
    return silent.length === 0 ? text("ok") : text(`not running: ${silent.join(", ")}`, 404)
  }
}
