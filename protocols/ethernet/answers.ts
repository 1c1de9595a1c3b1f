import type { Ip } from "../ip.ts"

/**
 * The addresses that this node announces, as seen by one interface: on this interface (`here`), or only on others
 * (`elsewhere`).
 */
export type ResponderTable = Pick<ReadonlyMap<Ip, "here" | "elsewhere">, "get">

/** Returns the reason for ignoring an ARP or NDP request for `target`, or undefined if it is to be answered. */
export function findDropReason(answers: ResponderTable, target: Ip): "announce-ip" | "not-match-interface" | undefined {
  const answer = answers.get(target)
  if (answer === undefined) return "announce-ip"
  return answer === "here" ? undefined : "not-match-interface"
}
