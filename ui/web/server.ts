import { randomBytes } from "node:crypto"
import { UserError } from "../../common/user-error.ts"
import { type HandlerResponse, type HandlerRequest, json, serve, text } from "../../daemon/http/serve.ts"
import type { FileFault } from "../../admin/manifests/parse.ts"
import type { Explanation } from "../../admin/planning/explain.ts"
import type { Plan } from "../../admin/planning/plan.ts"
import type { Diagnosis } from "../../diagnosis/diagnosis.ts"
import { objectAt, parseJson } from "../../kubernetes/client/json.ts"
import { refusal } from "./guard.ts"
import { pageFiles } from "./page-files.ts"
import type { Experiment, Timeline, ViewModel, SessionHistory } from "../model/view-model.ts"

/** What the page can ask. */
export interface Content {
  /** A view model with another version than this one, as JSON. Undefined: there was none for a while. */
  readonly model: (known: string) => Promise<string | undefined>
  /** Why a Service has its address, and who announces it. Undefined: there is no such Service. */
  readonly explanation: (service: string) => Explanation | undefined
  /** Whether it works, by a look at the network. `client`: an address that the nodes should be able to answer, or empty. */
  readonly diagnosis: (service: string, client: string) => Promise<Diagnosis | undefined>
  /** What happened to an address, a Service, a node or a router; to all of them, if it is empty. */
  readonly past: (about: string) => Timeline
  /** The cluster as it was, in Unix milliseconds. */
  readonly modelAt: (atMs: number) => ViewModel
  /** How BGP sessions came and went. */
  readonly sessionHistories: () => readonly SessionHistory[]
  /** What the speaker says of its session with a router, in lines. */
  readonly session: (node: string, router: string) => Promise<string>
  /** In how many milliseconds each pool is full, if it goes on as before; without those that do not fill up. */
  readonly fullInMs: () => Readonly<Record<string, number>>
  /** Breaks or mends something in a lab; gives a sentence. */
  readonly experiment: (wanted: Experiment) => Promise<string>
  /** What applying these manifests would change. */
  readonly plan: (manifests: string) => Plan | { readonly errors: readonly FileFault[] }
}

export interface Dashboard {
  /** With the token. */
  readonly address: string
  readonly close: () => Promise<void>
}

const longestPlanBytes = 8 * 1024 * 1024

/** Serves the page on loopback. `port` 0: any that is free. */
export async function serveDashboard(content: Content, port: number): Promise<Dashboard> {
  // Nobody guesses 96 bits, and the whole address fits on the lab's screen of 80 columns.
  const token = randomBytes(12).toString("base64url")
  const { files, inlineScript } = pageFiles()
  const headers = {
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
  let listening = port
  const server = await serve(
    {
      host: "127.0.0.1",
      port,
      bodies: {
        limitBytes: longestPlanBytes,
        budgetBytes: 2 * longestPlanBytes,
        refuse: (head) => refusal(head, listening, token),
      },
    },
    [
      async (asked) => {
        const file = files[asked.path]
        const answer: HandlerResponse | undefined =
          file === undefined ? await answerOf(content, asked) : { status: 200, type: file.type, body: file.text }
        return answer && { ...answer, headers }
      },
    ],
  )
  if (!server.ok) throw new UserError(server.error)
  listening = server.value.port
  return { address: `http://127.0.0.1:${listening}/#token=${token}`, close: server.value.close }
}

async function answerOf(
  content: Content,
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
        return json(content.explanation(service) ?? null)
      case "GET /api/diagnosis":
        return json((await content.diagnosis(service, query.get("from") ?? "")) ?? null)
      case "GET /api/past":
        return json(content.past(query.get("about") ?? ""))
      case "GET /api/model-at":
        return json(content.modelAt(Number(query.get("ms"))))
      case "GET /api/sessions-past":
        return json(content.sessionHistories())
      case "GET /api/session":
        return json(await content.session(query.get("node") ?? "", query.get("router") ?? ""))
      case "GET /api/full-in-ms":
        return json(content.fullInMs())
      case "POST /api/experiment":
        return json(await content.experiment(experimentIn(body)))
      case "POST /api/plan":
        return json(content.plan(body))
      default:
        return undefined
    }
  } catch (thrown) {
    if (!(thrown instanceof UserError)) throw thrown
    return text(thrown.message, 422)
  }
}

function experimentIn(body: string): Experiment {
  const { what, node, broken } = objectAt(parseJson(body))
  if (
    (what !== "speaker" && what !== "link" && what !== "gossip") ||
    typeof node !== "string" ||
    typeof broken !== "boolean"
  )
    throw new UserError("name what to break, as speaker, link or gossip, and the node")
  return { what, node, broken }
}
