import { type AllocationReason, describe, type Refusal } from "../../decisions/allocation/reasons.ts"
import { poolAnnotation, requestedPool } from "../../decisions/allocation/request.ts"
import type { Advice, Cause, Finding, Seen } from "../diagnosis.ts"
import type { Known } from "../known.ts"
import { addressesOf, list } from "../words.ts"

/** Whether the Service has an address, and if not, why the controller gives it none. */
export function seeAddress(known: Known): Seen {
  const { service, pool, allocation } = known
  const addresses = addressesOf(known)
  const from = pool?.name ?? service.annotations[poolAnnotation]
  if (addresses.length > 0) return { ok: `${list(addresses)}${from === undefined ? "" : ` from pool ${from}`}` }
  if (allocation.kind === "no-valid-pools") return { fail: noValidPools(known, allocation.faults) }
  if (allocation.kind === "other-class") return { unseen: "it belongs to another load balancer" }
  const { decision, because } = allocation.verdict
  if (decision.state === "assigned") return { fail: notWritten(known, decision.ingress) }
  return { fail: notGiven(known, because) }
}

const effect = "has no address"

function noValidPools({ home }: Known, faults: readonly string[]): Finding {
  return {
    cause: "pools-invalid",
    effect,
    because: "the configuration of the pools is not valid",
    measured: "none: the controller takes no pools that are not valid",
    why: faults.slice(0, 5),
    fix: [{ text: "see object, field and rule", run: `troupe config check --troupe-namespace ${home}` }],
  }
}

function notWritten({ home, controller }: Known, wanted: readonly string[]): Finding {
  const measured = `none yet: it should have ${list(wanted)}, and the controller has not written that`
  if (controller === "does-not-run")
    return {
      cause: "controller-does-not-run",
      effect,
      because: "no controller runs",
      measured,
      fix: [{ text: "see why its Pod does not run", run: `kubectl -n ${home} get pods` }],
    }
  return {
    cause: "controller-does-not-write",
    certainty: "probable",
    effect,
    because: "the controller has not given it one yet",
    measured,
    why: ["A new Service has its address within a second. If this lasts, the controller hangs or may not write."],
    fix: [{ text: "see whether it reports errors", run: `kubectl -n ${home} logs -l component=controller --tail=50` }],
  }
}

interface Told {
  readonly cause: Cause
  readonly because: string
  readonly fix: readonly Advice[]
}

function notGiven(known: Known, reasons: readonly AllocationReason[]): Finding {
  const last = reasons.findLast(({ kind }) => kind !== "pool-passed-over")
  const told = last === undefined ? undefined : toldBy(known, last, reasons)
  const passedOver = reasons.filter((reason) => reason.kind === "pool-passed-over")
  const named = requestedPool(known.service) !== ""
  return {
    ...(told ?? { cause: "request-invalid", because: "the controller cannot judge it", fix: [] }),
    effect,
    measured: `none: ${last === undefined ? "nothing was decided" : describe(last)}`,
    why: named ? [] : [...new Set(passedOver.map(describe))].slice(0, 8),
  }
}

function toldBy(known: Known, last: AllocationReason, reasons: readonly AllocationReason[]): Told | undefined {
  const { home, service } = known
  switch (last.kind) {
    case "no-pools":
      return {
        cause: "no-pools",
        because: "there is no IPAddressPool",
        fix: [
          { text: `create an IPAddressPool in namespace ${home}, and an L2Advertisement or BGPAdvertisement for it` },
        ],
      }
    case "no-cluster-ips":
      return {
        cause: "no-cluster-ip",
        because: "it is a headless Service, without a cluster IP",
        fix: [{ text: "create it anew without clusterIP: None" }],
      }
    case "dual-stack-needs-two-cluster-ips":
      return {
        cause: "cluster-is-single-stack",
        because: "it requires two IP families, and the cluster gave it one",
        fix: [
          {
            run: `kubectl -n ${service.namespace} patch service ${service.name} -p '{"spec":{"ipFamilyPolicy":"PreferDualStack"}}'`,
          },
        ],
      }
    case "request-invalid":
    case "current-family-unknown":
    case "service-family-unknown":
      return invalid(known)
    case "not-assigned":
      return last.refusal.kind === "none-available" ? noneOf(known, reasons) : refused(known, last.refusal)
    // These lead to one of the others, or to an address.
    case "not-a-load-balancer":
    case "family-changed":
    case "kept":
    case "not-kept":
    case "other-pool-requested":
    case "other-addresses-requested":
    case "pool-passed-over":
    case "assigned":
    case "not-restored":
    case "address-in-use":
    case "retention-overridden":
    case "not-probed":
    case "family-not-added":
      return undefined
  }
}

const invalid = ({ service }: Known): Told => ({
  cause: "request-invalid",
  because: "what it asks for makes no sense",
  fix: [{ text: "correct it", run: `kubectl -n ${service.namespace} edit service ${service.name}` }],
})

/** It asks for something, and this stands against it. */
function refused(known: Known, refusal: Refusal): Told {
  const { home, service } = known
  const edit = `kubectl -n ${service.namespace} edit service ${service.name}`
  switch (refusal.kind) {
    case "pool-exhausted":
      return poolFull(known, [refusal.pool])
    case "pool-unknown":
      return {
        cause: "pool-unknown",
        because: `it asks for pool ${refusal.pool}, which does not exist`,
        fix: [
          {
            text: "correct the annotation metallb.io/address-pool of the Service; these pools exist",
            run: `kubectl -n ${home} get ipaddresspools`,
          },
        ],
      }
    case "pool-incompatible":
      return {
        cause: "pool-for-others",
        because: `pool ${refusal.pool} is for other ${refusal.because === "namespace" ? "namespaces" : "Services"}`,
        fix: [
          {
            text: "ask for another pool, or extend serviceAllocation",
            run: `kubectl -n ${home} edit ipaddresspool ${refusal.pool}`,
          },
        ],
      }
    case "not-in-a-pool":
      return {
        cause: "address-in-no-pool",
        because: `it asks for ${list(refusal.addresses)}, which no pool has`,
        fix: [{ text: "ask for another address, or add it to a pool", run: `kubectl -n ${home} edit ipaddresspools` }],
      }
    case "sharing-conflict":
      if (refusal.because === "pods")
        return {
          cause: "shared-address-other-pods",
          because: `it would share the address of ${list(refusal.others)}, which leads to other Pods`,
          fix: [
            { text: "give both the same externalTrafficPolicy: Cluster, or Local with the same selector", run: edit },
          ],
        }
      return {
        cause: "address-taken",
        because: `${list(refusal.others)} has the address that it asks for`,
        fix: [
          {
            text: "ask for another address, or let both share it: the same metallb.io/allow-shared-ip and other ports on both",
          },
        ],
      }
    case "port-taken":
      return {
        cause: "port-taken",
        because: `${refusal.holder} has port ${refusal.port} of the address already`,
        fix: [{ text: "use another port, or another address", run: edit }],
      }
    case "address-excluded":
    case "address-conflict":
      return {
        cause: refusal.kind === "address-conflict" ? "address-taken" : "address-in-no-pool",
        because: describe({ kind: "not-assigned", refusal }),
        fix: [{ text: "Request another address", run: edit }],
      }
    case "request-family":
      return {
        cause: "request-invalid",
        because: "it asks for addresses of another IP family than its own",
        fix: [{ text: "ask for addresses of the families in spec.ipFamilies", run: edit }],
      }
    case "request-pool":
      return {
        cause: "request-invalid",
        because: `it asks for pool ${refusal.pool} and for an address of another pool`,
        fix: [{ text: "remove one of the two", run: edit }],
      }
    case "none-available":
    case "probe-pending":
    case "requested-twice":
    case "annotation-unreadable":
    case "spec-ip-unreadable":
    case "addresses-unreadable":
    case "addresses-same-family":
    case "addresses-count":
      return invalid(known)
  }
}

const poolFull = ({ home }: Known, pools: readonly string[]): Told => ({
  cause: "pool-full",
  because: `${pools.length === 1 ? "pool" : "pools"} ${list(pools)} ${pools.length === 1 ? "has" : "have"} no free address for it`,
  fix: [{ text: "add addresses", run: `kubectl -n ${home} edit ipaddresspool ${pools[0] ?? ""}` }],
})

/** It asks for nothing, and no pool gives it an address by itself. */
function noneOf(known: Known, reasons: readonly AllocationReason[]): Told {
  const passed = reasons.filter((reason) => reason.kind === "pool-passed-over")
  const full = passed.flatMap(({ pool, because }) =>
    because !== "auto-assign-off" && because.kind === "pool-exhausted" ? [pool] : [],
  )
  if (full.length > 0) return poolFull(known, [...new Set(full)])
  const { home, service } = known
  const manual = passed.flatMap(({ pool, because }) => (because === "auto-assign-off" ? [pool] : []))
  if (manual.length > 0)
    return {
      cause: "pool-not-automatic",
      because: `pool ${list(manual)} gives addresses only to Services that ask for it (autoAssign: false)`,
      fix: [
        {
          run: `kubectl -n ${service.namespace} annotate service ${service.name} metallb.io/address-pool=${manual[0] ?? ""}`,
        },
      ],
    }
  return {
    cause: "pool-for-others",
    because: "all pools are for other namespaces or Services",
    fix: [{ text: "add a pool for it, or extend serviceAllocation", run: `kubectl -n ${home} edit ipaddresspools` }],
  }
}
