import { parseExactJson, stringifyExactJson } from "../../common/exact-json.ts"
import { truncateText } from "../../common/plain-text.ts"
import type { Result } from "../../common/result.ts"
import type { BgpMode } from "../../config/modes.ts"
import {
  buildAdmissionError,
  buildAdmissionResponse,
  readAdmissionReview,
  readReviewRequest,
} from "./admission-review.ts"
import { convertReview } from "./conversion-review.ts"
import {
  type ExistingObjects,
  type ListedKind,
  needsServices,
  prepareReview,
  type ReviewResult,
  reviewAdmission,
} from "./review.ts"
import { type WebhookRule, webhookRules } from "./rules.ts"

/** A webhook request, with all that its answer depends on. */
export interface Question {
  readonly path: string
  readonly body: string
  /** The namespace in which Troupe is installed. */
  readonly namespace: string
  readonly mode: BgpMode
  /** The objects that an earlier answer asked for, or why they cannot be listed. */
  readonly existing?: Result<ExistingObjects, string>
}

export type Answer =
  /** The body is not a review. */
  | { readonly kind: "malformed"; readonly error: string }
  /** Ask again, with the existing objects of these kinds. */
  | { readonly kind: "incomplete"; readonly needed: readonly ListedKind[] }
  | {
      readonly kind: "allowed" | "denied" | "bad-request" | "converted" | "failed"
      /** The response, as JSON. */
      readonly body: string
      /** The fields for the log, each of limited length. */
      readonly fields: Readonly<Record<string, string>>
    }

/** The API server accepts no deeper object. */
const maxDepth = 10_000

/** `JSON.parse` keeps its stack outside the heap, where no limit applies: 16 MiB of `[` would take 700 MiB. */
function isTooDeep(json: string): boolean {
  let depth = 0
  let isInString = false
  for (let i = 0; i < json.length && depth <= maxDepth; i++) {
    const character = json[i]
    if (character === '"') isInString = !isInString
    else if (isInString) i += character === "\\" ? 1 : 0
    else if (character === "[" || character === "{") depth++
    else if (character === "]" || character === "}") depth--
  }
  return depth > maxDepth
}

/**
 * Answers an AdmissionReview or a ConversionReview. Any Pod can choose the body, so only `review-process.ts` calls this.
 * @throws {RangeError} if the body is nested too deeply.
 */
export function answerReview(question: Question): Answer {
  if (isTooDeep(question.body)) return { kind: "malformed", error: `the body has more than ${maxDepth} levels` }
  const parsed = parseExactJson(question.body)
  if (parsed === undefined) return { kind: "malformed", error: "the body is not JSON" }
  const rule = webhookRules.find(({ path }) => path === question.path)
  if (rule !== undefined) return admit(parsed, rule, question)
  const converted = convertReview(parsed)
  if (!converted.ok) return { kind: "malformed", error: converted.error }
  const { response, failure } = converted.value
  return failure === undefined
    ? respond("converted", response, {})
    : respond("failed", response, { webhook: question.path, error: failure })
}

function admit(parsed: unknown, rule: WebhookRule, { namespace: home, mode, existing }: Question): Answer {
  const admission = readAdmissionReview(parsed)
  if (!admission.ok) return { kind: "malformed", error: admission.error }
  const webhook = rule.kind.toLowerCase()
  const read = readReviewRequest(admission.value, rule)
  if (!read.ok)
    return respond("bad-request", buildAdmissionError(admission.value, 400, read.error), { webhook, error: read.error })
  const { operation, namespace, object } = read.value
  const conclude = (review: ReviewResult) =>
    respond(review.decision, buildAdmissionResponse(admission.value, review), {
      webhook,
      action: operation.toLowerCase(),
      name: object.name,
      namespace,
      ...(review.decision === "denied" && { error: review.text }),
    })
  const prepared = prepareReview(read.value, home)
  const needed: ListedKind[] = "needed" in prepared ? [...prepared.needed] : []
  if (needsServices(read.value, home)) needed.push("services")
  if ("review" in prepared && needed.length === 0) return conclude(prepared.review)
  if (existing === undefined) return { kind: "incomplete", needed }
  return conclude(
    existing.ok
      ? reviewAdmission(read.value, existing.value, home, mode)
      : { decision: "denied", text: existing.error },
  )
}

const respond = (
  kind: Extract<Answer, { body: string }>["kind"],
  response: unknown,
  fields: Readonly<Record<string, string>>,
): Answer => ({
  kind,
  body: stringifyExactJson(response),
  fields: Object.fromEntries(Object.entries(fields).map(([name, text]) => [name, truncateText(text, 4_000)])),
})
