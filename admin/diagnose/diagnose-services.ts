import type { Diagnosis } from "../../diagnosis/diagnosis.ts"
import { diagnose } from "../../diagnosis/judge.ts"
import { parseIp } from "../../protocols/ip.ts"
import { UserError } from "../../common/user-error.ts"
import { type ClusterOptions, placeOf, withCluster } from "../connect/cluster.ts"
import { serviceNamed } from "../connect/service-name.ts"
import { gather } from "./gather.ts"
import { knowledgeOf } from "./knowledge.ts"
import { lookingBy } from "./look.ts"

export interface Asked extends ClusterOptions {
  /** Of the Service, or of those that are looked at. */
  readonly namespace?: string
  /** Keys of the Services to test. Default: all. */
  readonly only?: ReadonlySet<string>
  readonly troupeNamespace: string
  readonly lbClass?: string
  /** A client's address. */
  readonly from?: string
}

/** After this time the network is not looked at any more, however many Services there are; and for one alone. */
const endMs = { all: 3_000, one: 15_000 }
/** Reading a large cluster may take long: then there is still so much time for the network. */
const leastNetworkMs = 1_500

/** One Service, or all of them. */
export async function diagnoseServices(name: string | undefined, asked: Asked): Promise<readonly Diagnosis[]> {
  const fromMs = performance.now()
  const { namespace, from, troupeNamespace, lbClass } = asked
  const keyIn = name === undefined ? undefined : serviceNamed(name, namespace)
  const client = from === undefined ? undefined : parseIp(from)
  if (from !== undefined && client === undefined) throw new UserError(`--from ${from}: give an IP address`)
  const place = await placeOf(asked)
  return withCluster(asked, async (cluster) => {
    const gathered = await gather(cluster, place, troupeNamespace, lbClass, client, keyIn)
    const knowledge = knowledgeOf(gathered)
    const look = lookingBy({
      ...gathered,
      deadlineMs: Math.max(fromMs + endMs[name === undefined ? "all" : "one"], performance.now() + leastNetworkMs),
    })
    const wanted = keyIn?.(gathered.namespace)
    const keys =
      wanted === undefined
        ? knowledge.services.filter((key) => isIn(key, namespace) && (asked.only?.has(key) ?? true))
        : [wanted]
    return Promise.all(
      keys.map(async (key) => {
        const known = knowledge.about(key)
        if (known === undefined) throw new UserError(`there is no Service ${key}`)
        const found = diagnose({ ...known, network: await look(known) })
        return { ...found, notes: [...found.notes, ...gathered.unread] }
      }),
    )
  })
}

const isIn = (key: string, namespace: string | undefined): boolean =>
  namespace === undefined || key.startsWith(`${namespace}/`)
