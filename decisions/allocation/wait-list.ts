import type { ParsedService, ServiceKey } from "../../config/objects.ts"
import { type AllocationVerdict, isTransient } from "./outcome.ts"
import { getRequestedIps, getSharingConstraints } from "./request.ts"
import { listBlockers, WaitGraph } from "./wait-graph.ts"

/** Whom a change may help: `all` waiting Services, or the `unblocked` ones, which wait for more than certain Services to leave. */
export type News = "all" | "unblocked"

/** Returns the Services that have to give up an address before the verdict can change. Empty if anything else may change it. */
function listOnlyBlockers(service: ParsedService, { decision, reasons }: AllocationVerdict): readonly ServiceKey[] {
  if (decision.state !== "assigned" && getRequestedIps(service).length === 0) return []
  // The warning of another's reservation can end only by sharing.
  const isAlone = getSharingConstraints(service).sharing === ""
  const lists = reasons
    .filter((reason) => isTransient(reason) && !(isAlone && reason.kind === "reserved-for-other"))
    .map((reason) =>
      reason.kind === "not-assigned" || reason.kind === "claim-unmet" ? listBlockers(reason.refusal) : [],
    )
  return lists.some(({ length }) => length === 0) ? [] : lists.flat()
}

/** The Services to decide again after a release. One that waits for certain others is left alone until one of these lets go. */
export class WaitList {
  readonly #unblocked = new Set<ServiceKey>()
  readonly #blocked = new WaitGraph()

  /** Records the Service's latest verdict. */
  set(service: ParsedService, verdict: AllocationVerdict | undefined): void {
    this.delete(service.key)
    if (!verdict?.decision.isWaitingForRelease) return
    const blockers = listOnlyBlockers(service, verdict)
    if (blockers.length > 0) this.#blocked.set(service.key, blockers)
    else this.#unblocked.add(service.key)
  }

  delete(key: ServiceKey): void {
    this.#unblocked.delete(key)
    this.#blocked.set(key, [])
  }

  /** Lists by name the Services that news may help, or a release by some Services. */
  list(cause: News | readonly ServiceKey[]): readonly ServiceKey[] {
    const blocked = cause === "unblocked" ? [] : this.#blocked.listWaiting(cause === "all" ? undefined : cause)
    return [...new Set([...this.#unblocked, ...blocked])].sort()
  }
}
