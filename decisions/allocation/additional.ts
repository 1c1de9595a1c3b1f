import { listAdditional, maxAdditional, readAdditional, splitAddresses } from "../../config/additional-ips.ts"
import { getIpFamily, type Ip, parseIp } from "../../protocols/ip.ts"
import { type AllocationSteps, mayHave } from "./may-have.ts"
import { addConflictWarnings, type DecisionContext } from "./outcome.ts"
import { findPool } from "./pool-index.ts"
import type { AdditionalRefusal } from "./reasons.ts"
import { parseCurrentAddresses } from "./request.ts"

/** Returns the additional addresses that the Service gets beside `main`. Each is decided by itself. */
export function* chooseAdditional(context: DecisionContext, main: readonly Ip[]): AllocationSteps<readonly Ip[]> {
  const { service, pools, reasons } = context
  if (main.length === 0) return []
  const entries = readAdditional(service).filter((entry) => !main.some((address) => address === entry))
  const shown: readonly string[] = parseCurrentAddresses(service)

  const granted: Ip[] = []
  const refusals = new Map<string, AdditionalRefusal>()
  // The addresses in use go first, so that a new one cannot push them over a limit.
  for (const entry of entries.toSorted((a, b) => Number(shown.includes(b)) - Number(shown.includes(a)))) {
    const address = parseIp(entry)
    const refusal: AdditionalRefusal | undefined =
      address === undefined ? { kind: "not-an-address" } : yield* findRefusal(context, address, main, granted)
    if (refusal !== undefined) refusals.set(entry, refusal)
    else if (address !== undefined) granted.push(address)
  }

  const additional = listAdditional(service).filter((address) => granted.includes(address))
  for (const address of additional) {
    const isNew = !shown.includes(address)
    reasons.push({ kind: "additional", address, pool: findPool(pools, [address])?.name ?? "", isNew })
  }
  addConflictWarnings(context, additional)
  for (const entry of entries) {
    const refusal = refusals.get(entry)
    if (refusal !== undefined) reasons.push({ kind: "additional-refused", entry, refusal })
  }
  return additional
}

function* findRefusal(
  context: DecisionContext,
  address: Ip,
  main: readonly Ip[],
  granted: readonly Ip[],
): AllocationSteps<AdditionalRefusal | undefined> {
  const { service, pools, hints } = context
  const family = getIpFamily(address)
  if (!main.map(getIpFamily).includes(family)) return { kind: "no-main-address", family }
  if (granted.length === maxAdditional) return { kind: "too-many" }
  const refusal = yield* mayHave(context, [address], "additional")
  if (refusal !== undefined) return refusal

  // A quota counts Services, not addresses. Without the pool's consent, a Service only keeps what it has had, and the number does
  // not grow beyond one. So a consent that is withdrawn takes nothing away.
  const lacksConsent = (ip: Ip) => getIpFamily(ip) === family && !findPool(pools, [ip])?.allowsAdditional
  const shown = parseCurrentAddresses(service)
  const limit = Math.max(1, splitAddresses(shown).additional.filter(lacksConsent).length)
  const own = [...shown, ...(hints.claims ?? []).flatMap(({ kind, addresses }) => (kind === "noted" ? [] : addresses))]
  const mayKeep = own.includes(address) && granted.filter(lacksConsent).length < limit
  return lacksConsent(address) && !mayKeep
    ? { kind: "not-allowed", pool: findPool(pools, [address])?.name ?? "" }
    : undefined
}
