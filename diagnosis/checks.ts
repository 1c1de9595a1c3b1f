import { shell } from "../common/plain-text.ts"
import { omitUndefined } from "../common/omit-undefined.ts"
import type { Advice } from "./advice.ts"
import type { DiagnosisFinding, ServiceCheck, CheckSubject } from "./diagnosis.ts"
import type { DiagnosisInput, Balancer } from "./input.ts"
import type { ObservationByProbe, ProbeResult, ProbeName } from "./observations.ts"

/** Returns the result of one diagnostic probe on a node, or an error that says why the result is missing. */
function getProbeResult<Name extends ProbeName>(
  { network }: DiagnosisInput,
  node: string,
  probeName: Name,
): ProbeResult<ObservationByProbe[Name]> {
  const toFailure = (message: string) => ({ error: { reason: "failed", message } }) as const
  if (network.kind === "skipped") return toFailure(network.reason)
  const observed = network.observations.find(
    (result) => result.node === node && result.answers[probeName] !== undefined,
  )
  return observed?.answers[probeName] ?? toFailure("no probe result was received from the speaker")
}

/** Returns the data that a diagnostic probe collected on a node, or undefined if the probe could not run. */
export function getObservation<Name extends ProbeName>(
  input: DiagnosisInput,
  node: string,
  probeName: Name,
): ObservationByProbe[Name] | undefined {
  const answer = getProbeResult(input, node, probeName)
  return "observation" in answer ? answer.observation : undefined
}

/** Returns true if the node's speaker reported that the diagnostic test `probeName` does not apply to the Service. */
export function isProbeInapplicable(input: DiagnosisInput, node: string, probeName: ProbeName): boolean {
  const answer = getProbeResult(input, node, probeName)
  return !("observation" in answer) && answer.error.reason === "not-applicable"
}

/** Builds a check that passed. `message` states the observation. */
export const buildPassedCheck = (target: CheckSubject, message: string): ServiceCheck => ({
  ...target,
  result: "passed",
  message,
})

/** Builds the result of a diagnostic check that could not be completed. `message` states why. */
export const buildUnknownCheck = (
  target: CheckSubject,
  message: string,
  advice?: ServiceCheck["advice"],
): ServiceCheck => omitUndefined({ ...target, result: "unknown", message, advice })

/** Builds the result `unknown` for a test that could not run. `message` states why. */
export const buildSkippedCheck = (
  target: CheckSubject,
  message: string,
  advice?: ServiceCheck["advice"],
): ServiceCheck => ({ ...buildUnknownCheck(target, message, advice), isSkipped: true })

/** Builds a check that failed, with the finding that explains it. */
export const buildFailedCheck = (target: CheckSubject, finding: DiagnosisFinding): ServiceCheck => ({
  ...target,
  result: "failed",
  message: finding.measured,
  finding,
})

/** Names no node, so that the list of gaps stays short in a large cluster. */
export const toSomeNodes = "to some of the nodes"

/** The only gaps that leave the exit code at 0. Each gives a sentence for the list below the verdict. */
const limits = {
  outside: () => "Other clients' paths, and the application's replies, cannot be tested.",
  client: () => "No client has connected. Run this command on one, without --from.",
  family: (name: string) => `No client has connected over ${name}: this machine has no route for it.`,
  greeting: (port: string) => `${port} speaks first, and may ban idle clients. So few of its paths were tried.`,
  limit: (port: string) =>
    `${port} stopped accepting connections, as a rate limit does. So few of its paths were tried.`,
  answerer: (address: string) => `Nothing confirms that it is a node that answers at ${address}.`,
  cached: (protocol: string) => `${protocol} was not tested, because the neighbor cache had the address.`,
  udp: (port: string) => `${port} may be open or filtered.`,
  sctp: (port: string) => `${port} cannot be tested.`,
  /** `checkIngress` allows this one only if the port accepts connections on another path. */
  path: (place: string) => `The path ${place} cannot be tested.`,
  bypass: (subnet: string) =>
    `Replies to clients in ${subnet} bypass the router, which a stateful firewall there would not allow.`,
}

/** Builds the result `unknown` for a check that no probe from inside the cluster can make. */
export const buildUntestableCheck = (
  target: CheckSubject,
  [limit, detail = ""]: readonly [keyof typeof limits, string?],
  message: string,
): ServiceCheck => ({ ...buildUnknownCheck(target, message), untestable: limits[limit](detail) })

/** Builds the result `unknown` for a check that only a client can make. */
export function buildClientOnlyCheck(
  { service }: DiagnosisInput,
  target: CheckSubject,
  message: string,
  candidates: readonly Advice[] = [],
): ServiceCheck {
  const isTcp = target.protocol !== "UDP" && service.ports.some(({ protocol }) => protocol === "TCP")
  const commands = isTcp ? [{ text: "On a client", run: shell`troupe diagnose ${service.key}` }] : []
  return { ...buildUnknownCheck(target, message, { candidates, commands }), needsClient: true }
}

/** Returns the advice to try a TCP port of the Service from a client. */
export const suggestClientTest = (address: string, port: number): Advice => ({
  text: "On a client, connect and send a request",
  run: address.includes(":")
    ? shell`curl -v -m 5 http://[${address}]:${port}/`
    : shell`curl -v -m 5 http://${address}:${port}/`,
})

/** Returns the advice for an invalid configuration. */
export function suggestConfigCheck({
  installNamespace,
  balancer,
}: {
  readonly installNamespace: string
  readonly balancer: Pick<Balancer, "mode">
}): Advice {
  const mode = balancer.mode === undefined ? "" : shell` --mode ${balancer.mode}`
  return { text: "Show the errors", run: shell`troupe config check --troupe-namespace ${installNamespace}` + mode }
}

/** Builds a check with the result `unknown`, for a probe that `probingNode` did not complete. */
export function buildUnprobedCheck(
  input: DiagnosisInput,
  probingNode: string,
  probeName: ProbeName,
  target: CheckSubject,
): ServiceCheck {
  const answer = getProbeResult(input, probingNode, probeName)
  return buildSkippedCheck(
    target,
    "observation" in answer
      ? `the ${probeName} probe on ${probingNode} returned an incomplete result`
      : `the ${probeName} probe on ${probingNode} did not complete (${answer.error.message})`,
  )
}

/** Says why no other node could be asked to probe a node. */
export const explainNoProber = ({ silentSpeakers }: DiagnosisInput): string =>
  silentSpeakers.size > 0 ? "no other speaker on its segment responded" : "no other node is on its segment"

/** Advises to create resources. While the webhook is unreachable, that is what has just failed, so its repair comes first. */
export function suggestCreation({ findings }: DiagnosisInput, resources: string): readonly Advice[] {
  const webhook = findings.find(({ kind }) => kind === "webhook-unreachable")
  if (webhook === undefined) return [{ text: `Create ${resources}` }]
  return [...(webhook.fix ?? []), { text: `When the API server reaches the webhook, create ${resources}` }]
}
