// Where a move resets connections, the pause of a virtual machine must not cause one.
import type { DrainingStatus } from "./status.ts"

/** Longer than the pause of a snapshot or a live migration, and shorter than gossip's verdict. */
export const patientDetectionMs = 5_000

/** A lasting reason why a node cannot drain connections. */
export type PatienceCause = "off" | "no-net-admin" | "no-kernel-support" | "bypassed"

/** `status` is undefined if connection draining is off. A cause that may pass would change the time back and forth. */
export function findPatienceCause(status: DrainingStatus | undefined): PatienceCause | undefined {
  if (status === undefined) return "off"
  for (const { problem } of status.links) {
    if (problem?.rule === "no-net-admin" || problem?.rule === "no-kernel-support") return problem.rule
    if (problem?.rule === "bypassed" && !problem.unproven) return problem.rule
  }
  return undefined
}

/** Returns a clause that follows "because". */
export function describePatience(cause: PatienceCause): string {
  const reasons = {
    off: "connection draining is off",
    "no-net-admin": "connection draining lacks NET_ADMIN",
    "no-kernel-support": "the kernel cannot drain connections",
    bypassed: "eBPF bypasses connection draining",
  }
  return reasons[cause] && `the node may be a virtual machine, and ${reasons[cause]}`
}
