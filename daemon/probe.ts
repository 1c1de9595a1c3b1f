import type { Probed } from "../actors/probe/messages.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { ProbeTargets, Question } from "../diagnosis/observations.ts"
import type { Exporter } from "./metrics/exporter.ts"
import { type Handler, json, text } from "./http/serve.ts"

type Ask = (service: string, questions: readonly Question[], targets: ProbeTargets) => Promise<Probed | undefined>

const mostPerSecond = 10

/** All there are; the compiler knows when one is missing. */
const questions = Object.keys({
  interfaces: 0,
  answerers: 0,
  requestsHeard: 0,
  clients: 0,
  ingress: 0,
  nextHop: 0,
  routers: 0,
  returnPath: 0,
  endpoints: 0,
  sessions: 0,
} satisfies Record<Question, 0>) as readonly Question[]
const isQuestion = (name: string): name is Question => questions.some((known) => known === name)

type Outcome = "answered" | "late" | "malformed" | "too-many" | "unknown-service"

/**
 * `POST /debug/probe?service=NAMESPACE/NAME&ask=QUESTION,QUESTION`: what this node sees of a Service. Some of it costs
 * packets on the network, so there is a limit for all who ask together.
 */
export class ProbeDoor {
  readonly #ask: Ask
  readonly #nowMs: () => number
  readonly #counts = new Map<Outcome, number>()
  /** When the last ones were let in, the oldest first. */
  #letInMs: readonly number[] = []

  constructor(ask: Ask, nowMs: () => number = () => performance.now()) {
    this.#ask = ask
    this.#nowMs = nowMs
  }

  readonly handler: Handler = async ({ method, path, query }) => {
    if (path !== "/debug/probe") return undefined
    if (method !== "POST") return text("use POST", 405)
    const service = query.get("service") ?? ""
    const asked = [...new Set((query.get("ask") ?? "").split(","))]
    const unknown = asked.find((name) => !isQuestion(name))
    if (!/^[^/]+\/[^/]+$/.test(service)) return this.#refuse("malformed", 400, "service: give NAMESPACE/NAME")
    if (unknown !== undefined) {
      return this.#refuse(
        "malformed",
        400,
        `ask: there is no question ${JSON.stringify(unknown)}; there are ${questions.join(", ")}`,
      )
    }
    if (!this.#hasRoom()) {
      return this.#refuse("too-many", 429, `this speaker answers ${mostPerSecond} such requests a second; ask again`)
    }
    const targets: ProbeTargets = omitUndefined({
      leader: query.get("leader") ?? undefined,
      interfaces: query.get("interfaces")?.split(","),
      nextHop: query.get("nextHop") ?? undefined,
    })
    const probed = await this.#ask(service, asked.filter(isQuestion), targets)
    if (probed === undefined) return this.#refuse("late", 503, "the speaker did not answer in time")
    if (probed.kind === "unknown-service") {
      return this.#refuse("unknown-service", 404, `this speaker announces no Service ${service}`)
    }
    this.#count("answered")
    return json(probed.observations)
  }

  metrics(to: Exporter): void {
    to.counter(
      "troupe_probe_requests_total",
      "Requests to look whether a Service works, by what became of them: answered, or refused because there were too many, or for another reason",
      ["outcome"],
      [...this.#counts].map(([outcome, count]) => [[outcome], count]),
    )
  }

  #hasRoom(): boolean {
    const nowMs = this.#nowMs()
    const lately = this.#letInMs.filter((atMs) => nowMs - atMs < 1_000)
    const room = lately.length < mostPerSecond
    this.#letInMs = room ? [...lately, nowMs] : lately
    return room
  }

  #refuse(outcome: Outcome, status: number, why: string): ReturnType<typeof text> {
    this.#count(outcome)
    return text(why, status)
  }

  #count(outcome: Outcome): void {
    this.#counts.set(outcome, (this.#counts.get(outcome) ?? 0) + 1)
  }
}
