import { memoize } from "../../common/collections.ts"
import { findMainReason } from "../../decisions/allocation/condition.ts"
import { retentionConfigMap } from "../../config/address-records.ts"
import { excludeAnnotation } from "../../config/pools.ts"
import { reservationsAnnotation } from "../../config/reservations.ts"
import { type Claim, describeClaim, restoreQuietMs } from "../../decisions/allocation/claim.ts"
import { listFilters } from "../../decisions/allocation/capacity.ts"
import { noteAnnotation } from "../../decisions/allocation/note.ts"
import { isHostPart } from "../../decisions/allocation/renumber.ts"
import {
  type AllocationReason,
  adviseOnList,
  describeAllocationReason,
  describeAvoided,
  describeRefusal,
  ipFamilyNames,
  type AllocationRefusal,
} from "../../decisions/allocation/reasons.ts"
import { getRequestedPool, getSharingConstraints, parseCurrentAddresses } from "../../decisions/allocation/request.ts"
import { checkSharing } from "../../decisions/allocation/sharing.ts"
import { prefixContains } from "../../protocols/prefix.ts"
import { quoteMessage, quoteText, shell } from "../../common/plain-text.ts"
import type { CauseExplanation, DiagnosisFinding, ServiceCheck } from "../diagnosis.ts"
import { findStatusConflict } from "../flapping.ts"
import { findMisplacedResource } from "../misplaced.ts"
import { formatPoolEdit } from "../pool-edit.ts"
import { buildFailedCheck, buildPassedCheck, suggestConfigCheck, suggestCreation } from "../checks.ts"
import type { DiagnosisInput, Slip } from "../input.ts"
import { listServiceAddresses, formatList, deduplicate, inflect } from "../text.ts"
import { apiGroup } from "../../common/api-group.ts"
import { checkRequest } from "./metallb/requests.ts"

/** Checks that the Service has usable addresses, and explains why the controller assigns none. */
export function checkAddress(input: DiagnosisInput): readonly ServiceCheck[] {
  const { allocation } = input
  const conflict = findStatusConflict(input)
  const overwritten = conflict === undefined ? [] : [buildFailedCheck({}, conflict)]
  if (conflict !== undefined && !conflict.isPast) return overwritten

  const addresses = listServiceAddresses(input)
  if (addresses.length > 0 || allocation.kind === "other-class")
    return [
      ...overwritten,
      ...checkRefusedRequest(input),
      ...checkRequest(input),
      ...addresses.map((address) => checkRouterAddress(input, address) ?? checkNodeAddress(input, address)),
    ]

  if (allocation.kind === "no-valid-pools") return [buildFailedCheck({}, explainInvalidPools(input, allocation.errors))]
  const { decision, reasons } = allocation.verdict
  if (decision.state === "assigned") return [buildFailedCheck({}, explainUnwrittenStatus(input, decision.ingress))]
  return [checkSource(input) ?? buildFailedCheck({}, explainUnassigned(input, reasons))]
}

function checkSource({ service, findings }: DiagnosisInput): ServiceCheck | undefined {
  const report = findings.find(({ kind, services }) => kind === "address-source" && services?.includes(service.key))
  if (report === undefined) return undefined

  const finding: DiagnosisFinding = {
    cause: "source-has-no-address",
    effect: describeMissingAddress(service.key),
    reason: `the AddressSource ${report.pool} has none to give`,
    measured: report.message,
    fix: report.fix ?? [],
  }
  return { ...buildFailedCheck({}, finding), report }
}

/** The Service keeps its addresses, but it would get none if it were created again, as in a restore. */
function checkRefusedRequest(input: DiagnosisInput): readonly ServiceCheck[] {
  const { allocation, service } = input
  const refusal = allocation.kind === "decided" && findMainReason(allocation.verdict.reasons)
  if (!refusal || (refusal.kind !== "request-invalid" && refusal.kind !== "not-assigned")) return []
  // A Service that is about to lose its address has another finding. MetalLB takes it even after a slip.
  const isLost = allocation.verdict.decision.ingress.length === 0 || input.metallb?.controller !== undefined
  if (refusal.kind === "not-assigned" && isLost) return []
  const explanation = explainRefusal(input, refusal.kind === "not-assigned" ? refusal.refusal : refusal.error)
  const measured = describeAllocationReason(refusal)
  const effect = `${service.key} does not get what it requests`
  const reason = allocation.slip ? explanation.reason : measured
  return [buildFailedCheck({}, { ...explanation, effect, measured, reason, isPartial: true })]
}

/** A Service keeps an address that it got before Troupe knew it as a router's. */
function checkRouterAddress(input: DiagnosisInput, address: string): ServiceCheck | undefined {
  const { allocation, service } = input
  for (const reason of allocation.kind === "decided" ? allocation.verdict.reasons : []) {
    if (reason.kind !== "address-in-use" || reason.address !== address || reason.use.kind !== "router") continue
    const effect = `${service.key} is unreachable at ${address}`
    return buildFailedCheck({ address }, { ...explainRouterAddress(input), effect, measured: reason.use.text })
  }
  return undefined
}

/** Maps each address to the first node that has it. */
const indexNodeAddresses = memoize((nodes: DiagnosisInput["nodes"]): ReadonlyMap<string, string> => {
  const owners = new Map<string, string>()
  for (const { name, internalIPs, externalIPs = [] } of nodes.values())
    for (const ip of [...internalIPs, ...externalIPs]) if (!owners.has(ip)) owners.set(ip, name)
  return owners
})

/**
 * Checks whether a Service address is also a node's own IP.
 * Such an address works only if the same node announces the Service.
 */
function checkNodeAddress(
  { service, nodes, pool, announced, installNamespace }: DiagnosisInput,
  address: string,
): ServiceCheck {
  const owner = indexNodeAddresses(nodes).get(address)
  const described = `${address}${pool === undefined ? "" : ` (pool ${pool.name})`}`
  if (owner === undefined) return buildPassedCheck({ address }, described)
  const measured = `${described} is the address of node ${owner}`
  if (owner === announced.layer2?.node || nodes.size === 1) return buildPassedCheck({ address }, measured)

  return buildFailedCheck(
    { address },
    {
      cause: "address-of-a-node",
      effect: `${service.key} is unreliable at ${address}`,
      reason: `the Service's address is also the address of node ${owner}`,
      measured,
      fix: [
        {
          text: "Remove the nodes' addresses from the pool",
          run: shell`kubectl -n ${installNamespace} edit ipaddresspools`,
        },
      ],
    },
  )
}

const describeMissingAddress = (service: string): string => `${service} has no address`

function explainInvalidPools(input: DiagnosisInput, errors: readonly string[]): DiagnosisFinding {
  return {
    cause: "pools-invalid",
    effect: describeMissingAddress(input.service.key),
    reason: "the pool configuration is invalid",
    measured: "the controller has no valid pool configuration",
    evidence: errors.slice(0, 5),
    fix: [suggestConfigCheck(input)],
  }
}

function explainUnwrittenStatus(
  { service, installNamespace, refusedWrite, failureEvent: failure, balancer }: DiagnosisInput,
  wanted: readonly string[],
): DiagnosisFinding {
  const effect = describeMissingAddress(service.key)
  const measured = `the controller should have assigned ${formatList(wanted)}, but the Service's status has no address`
  if (refusedWrite !== undefined)
    return {
      cause: "status-write-refused",
      effect,
      reason: `an Event says ${quoteMessage(refusedWrite)}`,
      measured,
      fix: [
        {
          text: "Check whether an admission policy, a webhook or a missing permission keeps the controller from updating services/status",
        },
      ],
    }

  return {
    cause: "controller-does-not-write",
    certainty: "probable",
    effect,
    reason: failure
      ? `the Event ${failure.reason} says ${quoteMessage(failure.message)}`
      : "the controller has not assigned an address yet",
    measured,
    evidence: failure
      ? []
      : [
          "Assignment normally takes less than a second. The controller may be stuck or not be the leader, or its write may be refused.",
        ],
    fix: [
      {
        text: "Check the controller's log",
        run: shell`kubectl -n ${installNamespace} logs ${balancer.controller} --tail=50`,
      },
    ],
  }
}

function explainUnassigned(input: DiagnosisInput, reasons: readonly AllocationReason[]): DiagnosisFinding {
  const last = reasons.findLast(({ kind }) => kind !== "pool-skipped")
  const explanation = last === undefined ? undefined : explainReason(input, last, reasons)
  const skipped = reasons.filter((reason) => reason.kind === "pool-skipped")
  const hasRequestedPool = getRequestedPool(input.service) !== ""
  return {
    ...(explanation ?? {
      cause: "request-invalid",
      certainty: "probable",
      reason: "the controller cannot fulfill the Service's request for an address",
      fix: [],
    }),
    effect: describeMissingAddress(input.service.key),
    measured: last === undefined ? "no address was assigned" : describeAllocationReason(last),
    evidence: hasRequestedPool ? [] : [...new Set(skipped.map(describeAllocationReason))].slice(0, 8),
  }
}

function explainReason(
  input: DiagnosisInput,
  last: AllocationReason,
  reasons: readonly AllocationReason[],
): CauseExplanation | undefined {
  const { installNamespace } = input
  switch (last.kind) {
    case "no-pools":
      return (
        findMisplacedResource(input, ["IPAddressPool"]) ?? {
          cause: "no-pools",
          reason: "there is no IPAddressPool",
          fix: suggestCreation(
            input,
            `an IPAddressPool in namespace ${installNamespace}, and an L2Advertisement or BGPAdvertisement for it`,
          ),
        }
      )
    case "no-cluster-ips":
      return {
        cause: "no-cluster-ip",
        reason: "it is a headless Service, without a cluster IP",
        fix: [{ text: "Recreate the Service without clusterIP: None" }],
      }
    case "dual-stack-needs-two-cluster-ips":
      return {
        cause: "cluster-is-single-stack",
        reason: "the Service requires dual stack, but has only one cluster IP",
        fix: [{ text: "If one IP family is enough, set the Service's ipFamilyPolicy to PreferDualStack" }],
      }
    case "request-invalid":
      return explainRefusal(input, last.error)
    case "current-family-unknown":
    case "service-family-unknown":
      return explainInvalidRequest(input)
    case "not-assigned":
      return last.refusal.kind === "none-available"
        ? explainNoPool(input, reasons)
        : explainRefusal(input, last.refusal)
    // The cases below are never the final reason of a failed address allocation. So there is no failure to explain.
    case "not-a-load-balancer":
    case "family-changed":
    case "kept":
    case "not-kept":
    case "sharers-awaited":
    case "other-pool-requested":
    case "other-addresses-requested":
    case "pool-skipped":
    case "assigned":
    case "not-restored":
    case "replaced":
    case "renumbered":
    case "address-in-use":
    case "choice-taken":
    case "pool-renamed":
    case "retention-overridden":
    case "reserved-for-other":
    case "claim-unmet":
    case "additional":
    case "additional-refused":
    case "family-not-added":
      return undefined
  }
}

const explainInvalidRequest = ({ service }: DiagnosisInput, advice = "Correct the request"): CauseExplanation => ({
  cause: "request-invalid",
  reason: "the IP address or pool that the Service requests is invalid",
  fix: [{ text: advice, run: shell`kubectl -n ${service.namespace} edit service ${service.name}` }],
})

function explainSlip({ service: { key }, reason }: Slip): CauseExplanation {
  return {
    cause: "address-taken",
    reason: `${key} keeps the requested address, because its own request is refused: ${describeAllocationReason(reason)}`,
    fix: [
      {
        text: `Correct the request of ${key}, or change its type to ClusterIP. For the details, run`,
        run: shell`troupe diagnose ${key}`,
      },
    ],
  }
}

/** Explains why a requested address or pool was refused. */
function explainRefusal(input: DiagnosisInput, refusal: AllocationRefusal): CauseExplanation {
  const { installNamespace, service, allocation } = input
  if (allocation.kind === "decided" && allocation.slip && "blockers" in refusal) return explainSlip(allocation.slip)
  const edit = shell`kubectl -n ${service.namespace} edit service ${service.name}`
  switch (refusal.kind) {
    case "pool-exhausted":
      return explainExhaustedPools(input, [refusal])
    case "pool-unknown":
      return (
        findMisplacedResource(input, ["IPAddressPool"], refusal.pool) ?? {
          cause: "pool-unknown",
          reason: `the requested pool ${quoteText(refusal.pool)} does not exist in namespace ${installNamespace}`,
          fix: [
            {
              text: `Set the annotation ${input.balancer.annotationPrefix}/address-pool to an existing pool. To list the pools, run`,
              run: shell`kubectl -n ${installNamespace} get ipaddresspools`,
            },
          ],
        }
      )
    case "pool-incompatible":
      return {
        cause: "pool-for-others",
        reason: `pool ${refusal.pool} is reserved for other ${refusal.cause === "namespace" ? "namespaces" : "Services"}`,
        fix: [
          {
            text: "Request another pool, or allow this Service in the pool's serviceAllocation",
            run: formatPoolEdit(input, refusal.pool),
          },
        ],
      }
    case "address-claimed":
      return explainClaim(input, refusal)
    case "pool-awaited":
      return {
        cause: "restore-incomplete",
        reason: describeRefusal(refusal),
        fix: [
          {
            text: `Restore the pool that contains ${refusal.address}, and the labels by which it selects the namespace`,
          },
          {
            text: refusal.isNoted
              ? `If the Service is to get another address, remove its annotation ${noteAnnotation}`
              : `If the Service is to get another address, remove its line from the ConfigMap ${retentionConfigMap}`,
          },
        ],
      }
    case "restore-running":
      return {
        cause: "restore-incomplete",
        reason: describeRefusal(refusal),
        fix: [{ text: `Wait until ${restoreQuietMs / 1_000} seconds after the last Service is restored` }],
      }
    case "not-in-a-pool":
      if (refusal.avoidedBy !== undefined)
        return {
          cause: "address-in-no-pool",
          reason: `the Service requests ${formatList(refusal.addresses)}, but ${describeAvoided(refusal.avoidedBy)}`,
          fix: [
            {
              text: "Request another address, or set avoidBuggyIPs to false in the pool",
              run: formatPoolEdit(input, refusal.avoidedBy),
            },
          ],
        }
      return {
        cause: "address-in-no-pool",
        reason: `the requested address ${formatList(refusal.addresses)} is in no pool`,
        fix: [
          {
            text:
              refusal.addresses.some(isHostPart) && input.balancer.hasHostParts
                ? `A host part needs a pool with the annotation ${apiGroup}/keep-host-bits, and must lie in that pool's ranges`
                : "Request another address, or add it to a pool",
            run: formatPoolEdit(input),
          },
        ],
      }
    case "sharing-conflict":
      if (refusal.cause === "pods")
        return {
          cause: "shared-address-other-pods",
          reason: `the Service cannot share an address with ${formatList(refusal.others)}, whose traffic policy or selector differs`,
          fix: [
            {
              text: "Set externalTrafficPolicy to Cluster on both Services, or to Local with the same selector",
              run: edit,
            },
          ],
        }
      return {
        cause: "address-taken",
        reason: `the requested address is in use by ${formatList(refusal.others)}`,
        fix: [
          {
            text: `Request another address, or give both Services the same ${input.balancer.annotationPrefix}/allow-shared-ip annotation and different ports`,
          },
        ],
      }
    case "port-in-use":
      return {
        cause: "port-in-use",
        reason: `${refusal.holder} already uses port ${refusal.port} on the shared address`,
        fix: [{ text: "Change the Service's port, or request another address", run: edit }],
      }
    case "address-of-router":
      return explainRouterAddress(input)
    case "address-barred":
    case "address-excluded":
      return {
        cause: "address-in-no-pool",
        reason: describeAllocationReason({ kind: "not-assigned", refusal }),
        fix: [{ text: "Request another address", run: edit }],
      }
    case "request-family":
      return {
        cause: "request-invalid",
        reason: "the requested addresses do not match the Service's IP families",
        fix: [{ text: "Request addresses whose IP families match spec.ipFamilies", run: edit }],
      }
    case "request-pool":
      return {
        cause: "request-invalid",
        reason: `the requested address is not in the requested pool ${quoteText(refusal.pool)}`,
        fix: [{ text: "Remove either the requested address or the requested pool from the Service", run: edit }],
      }
    case "pool-ambiguous":
      return {
        cause: "request-invalid",
        reason: `the requested host part ${refusal.address} fits the pools ${formatList(refusal.pools)}`,
        fix: [
          { text: `Name one of them in the annotation ${input.balancer.annotationPrefix}/address-pool`, run: edit },
        ],
      }
    case "none-available":
    case "requested-twice":
    case "annotation-unreadable":
    case "spec-ip-unreadable":
    case "addresses-unreadable":
    case "addresses-same-family":
    case "addresses-count":
      return explainInvalidRequest(input, adviseOnList(refusal))
  }
}

/** Explains that another Service has a binding claim on an address that is not in use. */
function explainClaim(
  { installNamespace }: DiagnosisInput,
  { address, claim }: { readonly address: string; readonly claim: Claim },
): CauseExplanation {
  const text =
    claim.kind === "reserved"
      ? `If ${claim.service} does not need the address, remove its entry from the pool's annotation ${reservationsAnnotation}`
      : `If ${claim.service} does not need the address, remove its lines from the ConfigMap ${installNamespace}/${retentionConfigMap}`
  return { cause: "address-claimed", reason: `${address} is ${describeClaim(claim)}`, fix: [{ text }] }
}

/** Explains why a Service with a sharing key gets none of the addresses that are in use in the pools `names`. */
function explainUnshared(input: DiagnosisInput, names: readonly string[], full: CauseExplanation): CauseExplanation {
  const { service, sharers = [], pools } = input
  const terms = getSharingConstraints(service)
  if (terms.sharing === "") return full
  const blocks = pools.flatMap(({ name, blocks: own }) => (names.includes(name) ? own : []))
  const partners = sharers.flatMap((other) =>
    parseCurrentAddresses(other)
      .filter((address) => blocks.some((block) => prefixContains(block, address)))
      .map((address) => checkSharing(terms, address, [getSharingConstraints(other)])),
  )

  const refusal = partners.find(Boolean)
  if (refusal !== undefined) return explainRefusal(input, refusal)
  if (partners.length > 0) return full
  return {
    ...full,
    reason: `${full.reason}, and no Service there has the sharing key ${quoteText(terms.sharing)}`,
    fix: [
      {
        text: `To share an address, give the Service that has it the same ${input.balancer.annotationPrefix}/allow-shared-ip annotation`,
      },
    ],
  }
}

/** Names the settings by which a full pool skips addresses of a family that the Service lacks. */
function describeFilters(
  { pools }: DiagnosisInput,
  { pool: name, wanted, free }: Extract<AllocationRefusal, { kind: "pool-exhausted" }>,
): readonly string[] {
  const pool = pools.find((one) => one.name === name)
  return wanted
    .flatMap((family) => (pool === undefined || free.includes(family) ? [] : listFilters(pool)[family]))
    .map((filter) =>
      filter === "exclude"
        ? `pool ${name} skips the addresses in its annotation ${excludeAnnotation}`
        : describeAvoided(name),
    )
}

/** Explains why the pools have no address for the Service: they are full, or they have no range of a required IP family. */
function explainExhaustedPools(
  input: DiagnosisInput,
  refusals: readonly Extract<AllocationRefusal, { kind: "pool-exhausted" }>[],
): CauseExplanation {
  const { pools, service } = input
  const lacking = refusals.map(({ pool, wanted }) => {
    const blocks = pools.find(({ name }) => name === pool)?.blocks
    const families = wanted.filter((family) => blocks?.every((block) => block.family !== family))
    const isOptional = service.ipFamilyPolicy !== "RequireDualStack" && families.length < wanted.length
    return { pool, families: isOptional ? [] : families }
  })

  const full = lacking.filter(({ families }) => families.length === 0)
  const names = deduplicate((full.length > 0 ? full : lacking).map(({ pool }) => pool))
  const list = formatList(names)
  const run = formatPoolEdit(input, names[0])

  const blocked = refusals.find(({ inUse }) => inUse !== undefined)
  if (blocked?.inUse !== undefined && names.length === 1 && names[0] === blocked.pool) {
    const isRouter = blocked.inUse.kind === "router"
    return {
      cause: isRouter ? "address-of-a-router" : "pool-full",
      reason: `${blocked.inUse.text}, and pool ${list} has no other address to give`,
      fix: [{ text: `Replace ${isRouter ? "the router's" : "that"} address in the pool with unused addresses`, run }],
    }
  }

  const claimed = refusals.find((refusal) => refusal.claimed && names.includes(refusal.pool))?.claimed
  if (claimed !== undefined && full.length > 0) {
    const { cause, reason, fix } = explainClaim(input, claimed)
    return {
      cause,
      reason: `${inflect(names, `pool ${list} has`, `pools ${list} have`)} no free address: ${reason}`,
      fix: [{ text: "Add addresses to the pool", run }, ...fix],
    }
  }

  if (full.length > 0) {
    const filters = deduplicate(refusals.flatMap((refusal) => describeFilters(input, refusal))).slice(0, 4)
    const reason = inflect(names, `pool ${list} has no free address`, `pools ${list} have no free address`)
    return explainUnshared(input, names, {
      cause: "pool-full",
      reason: filters.length > 0 ? `${reason}: ${filters.join("; ")}` : reason,
      fix: [
        { text: `Add addresses to the pool${filters.length > 0 ? ", or let it use those that it skips" : ""}`, run },
      ],
    })
  }

  const families = deduplicate(lacking.flatMap((entry) => entry.families.map((family) => ipFamilyNames[family])))
  const lack = inflect(names, `pool ${list} has`, `pools ${list} have`)
  return {
    cause: "pool-lacks-family",
    reason:
      families.length > 1
        ? "the Service requires IPv4 and IPv6 from one pool, and no available pool has both"
        : `the Service requires an ${families.join()} address, and ${lack} no ${families.join()} range`,
    fix: [
      { text: "Add an address range of the missing IP family to the pool", run },
      { text: "Or change ipFamilyPolicy and ipFamilies of the Service" },
    ],
  }
}

/** Explains why no pool assigned an address automatically. */
function explainNoPool(input: DiagnosisInput, reasons: readonly AllocationReason[]): CauseExplanation {
  const skipped = reasons.filter((reason) => reason.kind === "pool-skipped")
  const full = skipped.flatMap(({ cause }) =>
    cause !== "auto-assign-off" && cause.kind === "pool-exhausted" ? [cause] : [],
  )
  if (full.length > 0) return explainExhaustedPools(input, full)

  const { service } = input
  const manual = skipped.flatMap(({ pool, cause }) => (cause === "auto-assign-off" ? [pool] : []))
  if (manual.length > 0)
    return {
      cause: "pool-not-automatic",
      reason: `pool ${formatList(manual)} must be requested by name (autoAssign: false)`,
      fix: [
        {
          text: `If this Service is meant to be reachable in pool ${manual[0]}, request the pool`,
          run: shell`kubectl -n ${service.namespace} annotate service ${service.name} ${input.balancer.annotationPrefix}/address-pool=${manual[0] ?? ""}`,
        },
      ],
    }

  return {
    cause: "pool-for-others",
    reason: "all pools are reserved for other namespaces or Services",
    fix: [
      {
        text: "Add a pool for this Service, or allow it in the serviceAllocation of an existing pool",
        run: formatPoolEdit(input),
      },
    ],
  }
}

const explainRouterAddress = ({ installNamespace }: DiagnosisInput): CauseExplanation => ({
  cause: "address-of-a-router",
  reason: "the address belongs to a router",
  fix: [
    {
      text: "Remove the router's address from the pool, and give the Service another address",
      run: shell`kubectl -n ${installNamespace} edit ipaddresspools`,
    },
  ],
})
