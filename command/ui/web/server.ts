import { randomBytes } from "node:crypto"
import { UserError } from "../../../common/user-error.ts"
import {
  type HandlerResponse,
  type HandlerRequest,
  jsonResponse,
  serveHttp,
  textResponse,
} from "../../../daemon/http/serve.ts"
import type { ManifestSource } from "../../admin/manifests/parse.ts"
import type { ServiceExplanation } from "../../admin/planning/explain.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import { asObjectArray, asString, getObjectAt, parseJson } from "../../../common/json.ts"
import type { PlanAnswer } from "./plan-answer.ts"
import { authorizeRequest } from "./guard.ts"
import { loadPageFiles } from "./page-files.ts"
import type { InjectableFault, Timeline, ViewModel, BgpSessionHistory } from "../model/view-model.ts"

/** The functions that answer the requests of the dashboard's HTTP API. */
export interface DashboardContent {
  /** Waits until the view model's version differs from `known`, and returns the update as JSON. Returns undefined on timeout. */
  readonly model: (known: string) => Promise<string | undefined>
  /** Explains why a Service has its addresses and announcing nodes. Returns undefined if the Service does not exist. */
  readonly explanation: (service: string) => ServiceExplanation | undefined
  /** Runs network tests for a Service. `client` is empty, or a value of `troupe diagnose --from`. */
  readonly diagnosis: (service: string, client: string) => Promise<Diagnosis | undefined>
  /** Returns the timeline of past events for the named address, Service, node or router. An empty name selects all events. */
  readonly past: (subject: string, isExact: boolean, atMs?: number) => Timeline
  /** Returns the cluster's view model as it was at `atMs`, a past time in Unix milliseconds. */
  readonly modelAt: (atMs: number) => ViewModel
  /** Returns the state changes of all BGP sessions. */
  readonly sessionHistories: () => readonly BgpSessionHistory[]
  /** Returns the details that a node's speaker reports about its BGP session with a router, as text. */
  readonly session: (node: string, router: string) => Promise<string>
  /** Returns the estimated milliseconds until a pool has no free address, for each pool whose usage is growing. */
  readonly fullInMs: () => Readonly<Record<string, number>>
  /** Injects or repairs a fault in the local test cluster (`troupe lab`), and describes the result. */
  readonly experiment: (wanted: InjectableFault) => Promise<string>
  /** Computes the effect of applying the manifests. */
  readonly plan: (sources: readonly ManifestSource[], assumeTroupeNamespace: boolean) => Promise<PlanAnswer>
}

/** A running dashboard server. */
export interface Dashboard {
  /** The dashboard's URL, including the access token. */
  readonly address: string
  readonly close: () => Promise<void>
}

const maxPlanBytes = 8 * 1024 * 1024

/**
 * Serves the web dashboard on the loopback address. Port 0 selects a free port.
 * @throws {UserError} if the port cannot be opened.
 */
export async function serveDashboard(content: DashboardContent, port: number): Promise<Dashboard> {
  // The access token has 96 bits. That is too many to guess, but the dashboard's URL still fits in 80 columns.
  const token = randomBytes(12).toString("base64url")
  const { files, inlineScript } = loadPageFiles()
  const headers = buildSecurityHeaders(inlineScript)

  let boundPort = port
  const server = await serveHttp(
    {
      host: "127.0.0.1",
      port,
      bodies: {
        limitBytes: maxPlanBytes,
        budgetBytes: 2 * maxPlanBytes,
        refuse: (head) => authorizeRequest(head, boundPort, token),
      },
    },
    [
      async (request) => {
        const file = files[request.path]
        const response: HandlerResponse | undefined =
          file === undefined
            ? await handleApiRequest(content, request)
            : { status: 200, type: file.type, body: file.text }
        return response && { ...response, headers }
      },
    ],
  )

  if (!server.ok) throw new UserError(server.error)
  boundPort = server.value.port
  return { address: `http://127.0.0.1:${boundPort}/#token=${token}`, close: server.value.close }
}

function buildSecurityHeaders(inlineScript: string): Record<string, string> {
  return {
    "content-security-policy": [
      "default-src 'none'",
      `script-src 'self' ${inlineScript}`,
      "style-src 'self'",
      "img-src 'self'",
      "connect-src 'self'",
      "base-uri 'none'",
      "form-action 'none'",
      "frame-ancestors 'none'",
    ].join("; "),
    "cache-control": "no-store",
    "cross-origin-opener-policy": "same-origin",
    "cross-origin-resource-policy": "same-origin",
    "referrer-policy": "no-referrer",
    "x-content-type-options": "nosniff",
  }
}

async function handleApiRequest(
  content: DashboardContent,
  { method, path, query, body }: HandlerRequest,
): Promise<HandlerResponse | undefined> {
  const service = query.get("service") ?? ""
  try {
    switch (`${method} ${path}`) {
      case "GET /api/model": {
        const model = await content.model(query.get("known") ?? "")
        return model === undefined ? { status: 204, body: "" } : { status: 200, type: "application/json", body: model }
      }
      case "GET /api/explanation":
        return jsonResponse(content.explanation(service) ?? null)
      case "GET /api/diagnosis":
        return jsonResponse((await content.diagnosis(service, query.get("from") ?? "")) ?? null)
      case "GET /api/past":
        return jsonResponse(
          content.past(query.get("subject") ?? service, service !== "", Number(query.get("ms")) || undefined),
        )
      case "GET /api/model-at":
        return jsonResponse(content.modelAt(Number(query.get("ms"))))
      case "GET /api/sessions-past":
        return jsonResponse(content.sessionHistories())
      case "GET /api/session":
        return jsonResponse(await content.session(query.get("node") ?? "", query.get("router") ?? ""))
      case "GET /api/full-in-ms":
        return jsonResponse(content.fullInMs())
      case "POST /api/experiment":
        return jsonResponse(await content.experiment(parseExperiment(body)))
      case "POST /api/plan":
        return jsonResponse(await content.plan(parseSources(body), query.get("assume") === "true"))
      default:
        return undefined
    }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    return textResponse(thrown.message, 422)
  }
}

const parseSources = (body: string): readonly ManifestSource[] =>
  asObjectArray(parseJson(body)).map(({ name, text }) => ({ name: asString(name), text: asString(text) }))

function parseExperiment(body: string): InjectableFault {
  const { target, node, isBroken } = getObjectAt(parseJson(body))
  if (
    (target !== "speaker" && target !== "link" && target !== "gossip") ||
    typeof node !== "string" ||
    typeof isBroken !== "boolean"
  )
    throw new UserError(
      'A request to inject or repair a fault must set "node" (a node name), "target" (speaker, link or gossip) and "isBroken" (true to inject, false to repair).',
    )
  return { target, node, isBroken }
}
