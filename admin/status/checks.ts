import type { SpeakerStatus } from "../../actors/announcer/messages.ts"
import type { CheckOutcome } from "../../diagnosis/summary.ts"
import { formatList } from "../../diagnosis/text.ts"

/**
 * Checks the status reports of the speakers for problems. A problem that several speakers share is reported once. A drained
 * speaker does not count as a problem.
 */
export function checkSpeakers(
  statuses: readonly SpeakerStatus[],
  silent: Iterable<string> = [],
): readonly CheckOutcome[] {
  const problems = statuses.flatMap((status) => listProblems(status).map((text) => ({ node: status.node, text })))
  return [
    ...[...Map.groupBy(problems, ({ text }) => text)].map(
      ([text, all]): CheckOutcome => ({
        result: "failed",
        message: `${formatList(all.map(({ node }) => node))}: ${text}`,
      }),
    ),
    ...statuses.map(
      ({ node, synced }): CheckOutcome =>
        synced
          ? { result: "passed", message: `the speaker on ${node} is running` }
          : { result: "unknown", message: `the speaker on ${node} has not synced with the API server yet` },
    ),
    ...[...silent].map((message): CheckOutcome => ({ result: "unknown", message })),
  ]
}

/** Lists the other speakers that are suspect or dead in this speaker's gossip view. */
export const listLostMembers = ({ gossip }: SpeakerStatus): readonly string[] =>
  typeof gossip === "string"
    ? []
    : gossip.members.flatMap(({ name, state }) => (state === "alive" || state === "left" ? [] : name))

/** Converts a BGP session state to its spelling in RFC 4271, such as `open-sent` to `OpenSent`. */
const formatState = (state: string): string => state.replace(/(?:^|-)(.)/g, (_, letter: string) => letter.toUpperCase())

function listProblems(status: SpeakerStatus): readonly string[] {
  const { connection, configuration, missingToJoin, ineligibleReason, sessions, bfd, witness, problem } = status
  const lost = listLostMembers(status)
  return [
    connection?.connected === false && `The API server is unreachable (${connection.reason})`,
    ...configuration.errors.map((text) => `The configuration is invalid (${text})`),
    ineligibleReason === "network-unavailable" &&
      "The node announces nothing because it has the condition NetworkUnavailable",
    ineligibleReason === "out-of-service" && "The node announces nothing because it has the taint out-of-service",
    missingToJoin !== undefined && `The speaker has not joined the gossip cluster yet because ${missingToJoin}`,
    lost.length > 0 && `Gossip does not reach ${formatList(lost)}`,
    problem !== undefined && `FRR has not applied the configuration (${problem})`,
    ...sessions.map(
      ({ name, state, lastError }) =>
        state !== "established" &&
        `BGP session to ${name} is down (state ${formatState(state)})${lastError === undefined ? "" : `. Last error: ${lastError}`}`,
    ),
    ...bfd.map(({ peer, state }) => state !== "up" && `BFD session to ${peer} is down (state ${formatState(state)})`),
    witness?.up === false && `The Redis server for split-brain detection is unreachable at ${witness.displayUrl}`,
    ...(witness?.conflicts ?? []).map(({ ip, node }) => `${ip} is also announced by ${node}`),
  ].filter((text) => text !== false)
}
