import type { Finding, ServiceCheck, Subject } from "./diagnosis.ts"
import type { Known } from "./known.ts"
import type { Answers, Looked, Question } from "./observations.ts"

/** Returns a node's answer to one probe, or the reason why there is none. */
export function answerOf<Name extends Question>(
  { network }: Known,
  node: string,
  question: Name,
): Looked<Answers[Name]> {
  const missing = (because: string) => ({ couldNotLook: { reason: "failed", because } }) as const
  if (network.kind === "not-asked") return missing(network.because)
  const observed = network.observations.find((one) => one.node === node && one.answers[question] !== undefined)
  return observed?.answers[question] ?? missing("no result was received")
}

/** Returns what a node observed, or undefined if it could not run the probe. */
export function seenBy<Name extends Question>(known: Known, node: string, question: Name): Answers[Name] | undefined {
  const answer = answerOf(known, node, question)
  return "seen" in answer ? answer.seen : undefined
}

export function isInapplicable(known: Known, node: string, question: Question): boolean {
  const answer = answerOf(known, node, question)
  return !("seen" in answer) && answer.couldNotLook.reason === "not-applicable"
}

export const passed = (subject: Subject, message: string): ServiceCheck => ({ ...subject, result: "passed", message })

export const unknown = (subject: Subject, message: string): ServiceCheck => ({ ...subject, result: "unknown", message })

export const failed = (subject: Subject, finding: Finding): ServiceCheck => ({
  ...subject,
  result: "failed",
  message: finding.measured,
  finding,
})

/** Builds a check that no probe from inside the cluster can decide. `what` is a noun phrase for the summary line. */
export const untestable = (subject: Subject, what: string, message: string): ServiceCheck => ({
  ...unknown(subject, message),
  untestable: what,
})

/** Builds the check for a probe of `node` that has no result for the subject. */
export function notProbed(known: Known, node: string, question: Question, subject: Subject): ServiceCheck {
  const answer = answerOf(known, node, question)
  const reason = "seen" in answer ? "the result is incomplete" : answer.couldNotLook.because
  return unknown(subject, `the ${question} probe on ${node} did not complete (${reason})`)
}
