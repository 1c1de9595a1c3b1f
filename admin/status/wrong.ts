import type { SpeakerStatus } from "../../actors/announcer/messages.ts"

/** What is not as it should be by what a speaker says of itself, each a sentence. A drained node is as it should be. */
export function wrongWith(status: SpeakerStatus): readonly string[] {
  const { connection, configuration, gossip, missingToJoin, fault, sessions, bfd, witness, problem } = status
  const lost =
    typeof gossip === "string" ? [] : gossip.members.filter(({ state }) => state !== "alive" && state !== "left")
  return [
    ...(connection?.connected === false ? [`does not reach the API server: ${connection.reason}`] : []),
    ...configuration.faults.map((text) => `does not take the configuration: ${text}`),
    ...(fault === "network-unavailable" ? ["announces nothing: the network of its node is not available"] : []),
    ...(fault === "out-of-service" ? ["announces nothing: its node is out of service"] : []),
    ...(missingToJoin === undefined ? [] : [`has not joined all speakers yet: it waits for ${missingToJoin}`]),
    ...lost.map(({ name }) => `does not hear ${name}`),
    ...(problem === undefined ? [] : [`is not obeyed by FRR: ${problem}`]),
    ...sessions.flatMap(({ name, state, lastError = "no error yet" }) =>
      state === "established" ? [] : [`has no BGP session with ${name}, it is ${state}: ${lastError}`],
    ),
    ...bfd.flatMap(({ peer, state }) => (state === "up" ? [] : [`has no BFD session with ${peer}, it is ${state}`])),
    ...(witness?.up === false ? [`does not reach the witness ${witness.where}`] : []),
    ...(witness?.conflicts ?? []).map(({ ip, node }) => `announces ${ip}, and so does ${node}`),
  ]
}
