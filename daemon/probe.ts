import type { ProbeReply } from "../actors/probe/messages.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { ProbeTargets, ProbeName } from "../diagnosis/observations.ts"
import type { MetricsExporter } from "./metrics/exporter.ts"
import { type HttpHandler, jsonResponse, textResponse, type HandlerResponse } from "./http/serve.ts"
import { exportProbeMetrics } from "./metrics/components.ts"
import { RateWindow } from "../common/rate-window.ts"

type RunProbes = (
  service: string,
  probes: readonly ProbeName[],
  targets: ProbeTargets,
) => Promise<ProbeReply | undefined>

const maxPerSecond = 10

/** The names of the diagnostic probes that a speaker can run. `satisfies` makes the compiler check that none is missing. */
const probeNames = Object.keys({
  interfaces: 0,
  answerers: 0,
  receivedRequests: 0,
  clients: 0,
  ingress: 0,
  nextHop: 0,
  routers: 0,
  returnPath: 0,
  endpoints: 0,
  sessions: 0,
  watch: 0,
  handshakes: 0,
} satisfies Record<ProbeName, 0>) as readonly ProbeName[]
const isProbeName = (name: string): name is ProbeName => probeNames.some((known) => known === name)

const outcomes = ["answered", "late", "malformed", "too-many", "unknown-service"] as const
type Outcome = (typeof outcomes)[number]

/** Serves `POST /debug/probe?service=NAMESPACE/NAME&probes=PROBE,PROBE`. `NAMESPACE/NAME/ADDRESS` selects an additional address. All clients share one rate limit. */
export class ProbeEndpoint {
  readonly #runProbes: RunProbes
  readonly #nowMs: () => number
  readonly #counts = new Map(outcomes.map((outcome) => [outcome, 0]))
  readonly #admitted = new RateWindow()

  constructor(runProbes: RunProbes, nowMs: () => number = () => performance.now()) {
    this.#runProbes = runProbes
    this.#nowMs = nowMs
  }

  readonly handler: HttpHandler = async ({ method, path, query }) => {
    if (path !== "/debug/probe") return undefined
    if (method !== "POST") return textResponse("use POST", 405)

    const service = query.get("service") ?? ""
    const requested = [...new Set((query.get("probes") ?? "").split(","))]
    const unknown = requested.find((name) => !isProbeName(name))
    if (!/^[^/]+\/[^/]+(\/[\da-f.:]+)?$/.test(service))
      return this.#refuse("malformed", 400, "service must be NAMESPACE/NAME")
    if (unknown !== undefined) {
      return this.#refuse(
        "malformed",
        400,
        `Unknown probe ${JSON.stringify(unknown)}. Available: ${probeNames.join(", ")}.`,
      )
    }

    if (!this.#admitted.tryAdd(this.#nowMs(), maxPerSecond)) {
      return this.#refuse("too-many", 429, `this speaker accepts at most ${maxPerSecond} probe requests per second`)
    }

    const targets: ProbeTargets = omitUndefined({
      leader: query.get("leader") ?? undefined,
      interfaces: query.get("interfaces")?.split(","),
      watch: query.get("watch") ?? undefined,
      nextHop: query.get("nextHop") ?? undefined,
    })
    const probed = await this.#runProbes(service, requested.filter(isProbeName), targets)
    if (probed === undefined) return this.#refuse("late", 503, "the speaker did not answer in time")
    if (probed.kind === "unknown-service") {
      return this.#refuse("unknown-service", 404, `this speaker does not announce the Service ${service}`)
    }

    this.#count("answered")
    return jsonResponse(probed.observations)
  }

  metrics(exporter: MetricsExporter): void {
    exportProbeMetrics(
      exporter,
      [...this.#counts].map(([outcome, count]) => [[outcome], count]),
    )
  }

  #refuse(outcome: Outcome, status: number, message: string): HandlerResponse {
    this.#count(outcome)
    return textResponse(message, status)
  }

  #count(outcome: Outcome): void {
    this.#counts.set(outcome, (this.#counts.get(outcome) ?? 0) + 1)
  }
}
