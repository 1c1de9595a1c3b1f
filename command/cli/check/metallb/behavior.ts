import { withMainOnly } from "../../../../config/additional-ips.ts"
import type { ParsedCluster } from "../../../admin/manifests/parse-objects.ts"
import { predictAnnouncements, compileActiveConfig } from "../../../admin/planning/announcements.ts"
import { findSharingConflict, selectAdvertisements } from "../../../../decisions/announcement/candidates.ts"
import { parsePeerTimers } from "../../../../config/peer-timers.ts"
import { shortHoldSeconds } from "../../../../protocols/bgp/short-hold.ts"
import type { BGPPeerSpec } from "../../../../config/objects.ts"
import { parseIp } from "../../../../protocols/ip.ts"
import { prefixContains } from "../../../../protocols/prefix.ts"
import { excludeLabel } from "../../../../decisions/announcement/fitness.ts"
import type { ServiceAnnouncers } from "../../../../diagnosis/input.ts"
import type { JsonObject } from "../../../../common/json.ts"
import { type MigrationImpact, createMigrationFinding, type MigrationFinding } from "../finding.ts"
import { hasTrait } from "../../../admin/metallb/versions.ts"
import type { DetectedInstallation } from "../installed.ts"
import type { WorkloadSettings } from "./settings.ts"
import type { MigratedWorkload } from "./workloads.ts"
import { getName } from "../../../../kubernetes/client/connection/metadata.ts"
import { indexByKind } from "../../../../kubernetes/objects.ts"
import { linkPage } from "../../../../common/release.ts"
import { checkFamilies, checkPasswords, checkSoleRoutes } from "./sessions.ts"

/** The installed MetalLB and the cluster's objects, which `checkBehaviorChanges` examines. */
export interface BehaviorCheckInput {
  readonly installed: DetectedInstallation
  readonly objects: readonly JsonObject[]
  readonly parsedObjects: ParsedCluster
  readonly speaker: MigratedWorkload
  /** True if the speakers will use the built-in BGP after the migration, so that no FRR remains. */
  readonly usesBuiltInBgp: boolean
}

/** A behavior that differs between the installed MetalLB version and Troupe, according to MetalLB's release notes. */
interface BehaviorChange {
  readonly isApplicable: boolean
  readonly impact: MigrationImpact
  readonly kind: string
  /** The names of the objects that behave differently after the migration. */
  readonly names: readonly string[]
  readonly text: string
}

/** Lists how migrating from MetalLB changes behavior for this cluster's objects, and which Services stop being announced. */
export function* checkBehaviorChanges(input: BehaviorCheckInput): Iterable<MigrationFinding> {
  const { installed, speaker } = input
  if (!hasTrait(installed, "known"))
    yield createMigrationFinding(
      "unknown",
      `MetalLB ${installed.version}`,
      "Troupe can list behavior changes only for a migration from MetalLB 0.13 to 0.16.",
    )

  const wasLabelIgnored = hasTrait(installed, "ignoresExcludeLabel") || ignoresExcludeLabel(speaker.before)
  const settingsAfter = speaker.after ?? speaker.before
  // An image of unknown version may be one that ignores the label.
  const before = predictAnnouncedServices(input, speaker.before, wasLabelIgnored || !hasTrait(installed, "known"))
  const after = predictAnnouncedServices(input, settingsAfter, ignoresExcludeLabel(settingsAfter))

  const startsExcluding = wasLabelIgnored && !ignoresExcludeLabel(settingsAfter)
  for (const { isApplicable, impact, kind, names, text } of listBehaviorChanges(input, startsExcluding))
    if (isApplicable && names.length > 0) yield createMigrationFinding(impact, `${kind} ${names.join(", ")}`, text)
  for (const service of before.keys())
    if (!after.has(service))
      yield createMigrationFinding("lost", `Service ${service}`, "No node would announce this Service.")

  if (hasTrait(installed, "sharesWithSelectors") || !hasTrait(installed, "known")) yield* checkSharing(input)
  yield* checkFamilies(installed, input.objects, input.parsedObjects)
  // frr-k8s has its own handover, and its own check.
  if (installed.bgp !== "frr-k8s") yield* checkSoleRoutes(before)
  yield* checkPasswords(installed, input.objects)
}

/** Names the Services that lose layer 2 for sharing, including those that keep BGP or have no Pods today. */
function* checkSharing({ parsedObjects, installed }: BehaviorCheckInput): Iterable<MigrationFinding> {
  const pools = [...(compileActiveConfig(parsedObjects, installed.namespace).clusterWide?.pools.values() ?? [])]
  for (const service of parsedObjects.services.values()) {
    const ip = parseIp(service.ingress[0]?.ip ?? "")
    if (ip === undefined || (service.loadBalancerClass ?? "") !== installed.loadBalancerClass) continue
    const pool = pools.find(({ blocks }) => blocks.some((block) => prefixContains(block, ip)))
    const conflict = findSharingConflict(selectAdvertisements(service, pool?.l2Advertisements ?? []), service)
    if (conflict === undefined) continue
    yield createMigrationFinding(
      "lost",
      `Service ${service.key}`,
      `No node would announce this Service on layer 2, because it has the annotation allow-shared-ip and the L2Advertisement ${conflict.name} has serviceSelectors. MetalLB 0.16.2 has the same rule. Let that L2Advertisement select pools instead of Services.`,
    )
  }
}

const ignoresExcludeLabel = (settings: WorkloadSettings): boolean =>
  /^(1|t|true)$/i.test(settings.get("--ignore-exclude-lb") ?? "")

/** Predicts which Services at least one node announces if the speakers run with the flags and environment in `settings`. */
function predictAnnouncedServices(
  { parsedObjects, installed }: BehaviorCheckInput,
  settings: WorkloadSettings,
  ignoresLabel: boolean,
): ReadonlyMap<string, ServiceAnnouncers> {
  const configuration = compileActiveConfig(
    { ...parsedObjects, ignoresExcludeLabel: ignoresLabel },
    installed.namespace,
  )
  const speakerContext = {
    nodes: parsedObjects.nodes,
    speakers: parsedObjects.speakers,
    loadBalancerClass: settings.get("--lb-class") ?? "",
  }

  return new Map(
    [...parsedObjects.services]
      .map(
        ([key, service]) =>
          [
            key,
            predictAnnouncements(
              withMainOnly(service),
              parsedObjects.endpoints.get(key),
              configuration,
              speakerContext,
            ),
          ] as const,
      )
      .filter(([, { layer2, bgp }]) => layer2 !== undefined || bgp.length > 0),
  )
}

function listBehaviorChanges(input: BehaviorCheckInput, startsExcluding: boolean): readonly BehaviorChange[] {
  const { installed, objects, parsedObjects, usesBuiltInBgp } = input
  const { nodes, peers, pools, bgpAdvertisements, bfdProfiles = [] } = parsedObjects.configuration
  const selectNames = <T extends { readonly name: string }>(all: readonly T[], matches: (item: T) => boolean) =>
    all.filter(matches).map(({ name }) => name)
  const listKind = indexByKind(objects)
  const wasFrr = installed.bgp !== "native"
  const hadLongHold = wasFrr && !hasTrait(installed, "setsHoldTime")
  const lacksTimers = (spec: BGPPeerSpec) => parsePeerTimers(spec, () => undefined).hasDefaultTimers === true
  const isShortened = (spec: BGPPeerSpec) => lacksTimers(spec) && !spec.bfdProfile && nodes.length > 1

  return [
    {
      isApplicable: startsExcluding,
      impact: "first",
      kind: "Node",
      names: selectNames(nodes, ({ labels }) => excludeLabel in labels),
      text: `Your MetalLB ignores the label ${excludeLabel}, but Troupe does not announce from nodes that have it. Remove the label, or give the speakers --ignore-exclude-lb (Helm value speaker.ignoreExcludeLB=true).`,
    },
    {
      isApplicable: hasTrait(installed, "ignoresNetworkCondition"),
      impact: "first",
      kind: "Node",
      names: selectNames(nodes, ({ networkUnavailable }) => networkUnavailable),
      text: "A node with the condition NetworkUnavailable stops announcing Services, as in MetalLB 0.13.10 and later.",
    },
    {
      isApplicable: hasTrait(installed, "usesVirtualInterfaces"),
      impact: "different",
      kind: "L2Advertisement",
      names: listKind("L2Advertisement").map(getName),
      text: "After the migration, the speakers do not announce addresses on certain virtual interfaces, as in MetalLB 0.13.10 and later. The ConfigMap metallb-excludel2 lists the excluded interfaces.",
    },
    {
      isApplicable: hasTrait(installed, "readsAddressPools"),
      impact: "first",
      kind: "AddressPool",
      names: listKind("AddressPool").map(getName),
      text: "Troupe does not read AddressPools. MetalLB removed this kind in 0.14. Replace it with an IPAddressPool and an advertisement.",
    },
    {
      isApplicable: hasTrait(installed, "skipsCordonedNodes"),
      impact: "different",
      kind: "Node",
      names: listKind("Node").flatMap((node) => (node.spec?.unschedulable ? getName(node) : [])),
      text: "Cordoned nodes keep announcing, as in MetalLB 0.15 and later. To stop a node's announcements, use troupe drain.",
    },
    {
      isApplicable: installed.bgp === "frr-k8s" && usesBuiltInBgp,
      impact: "first",
      kind: "BGPPeer",
      names: selectNames(peers, ({ spec }) => Boolean(spec.sourceAddress || spec.localASN)),
      text: "MetalLB with frr-k8s ignores sourceAddress and localASN. Troupe uses them, so the router may refuse the new sessions. Remove both fields from the BGPPeer.",
    },
    {
      isApplicable: wasFrr && usesBuiltInBgp,
      impact: "different",
      kind: "BFDProfile",
      names: selectNames(bfdProfiles, ({ spec }) => (spec.minimumTtl ?? 1) > 1),
      text: "FRR ignores minimumTtl for a BGP peer, and the built-in BGP applies it. A multihop BFD session stays down if the router's packets arrive with a lower TTL. Remove the field to keep today's behavior.",
    },
    {
      isApplicable: hasTrait(installed, "skipsPriorityPools"),
      impact: "different",
      kind: "IPAddressPool",
      names: selectNames(pools, ({ spec }) => Object.keys(spec.serviceAllocation ?? {}).join() === "priority"),
      text: "Since MetalLB 0.15, a pool whose serviceAllocation has only a priority matches every Service.",
    },
    {
      isApplicable: pools.length > 1,
      impact: "different",
      kind: "IPAddressPool",
      names: selectNames(pools, ({ spec }) => spec.serviceAllocation !== undefined && spec.autoAssign !== false),
      text: `When a Service releases an address, Troupe reserves the address in case that Service returns. If this pool has only reserved addresses left, a new Service gets an address from another eligible pool. See ${linkPage("docs/guides/backup.md")}.`,
    },
    {
      isApplicable: !wasFrr && bgpAdvertisements.some(({ spec }) => !spec.localPref),
      impact: "different",
      kind: "BGPPeer",
      names: selectNames(peers, ({ spec }) => spec.myASN === spec.peerASN),
      text: "If localPref is not set, Troupe sends LOCAL_PREF 100, like MetalLB's FRR mode. MetalLB's native mode sends 0. An iBGP peer therefore sends all traffic to the first node that runs Troupe, and later prefers these routes to any with a localPref below 100. To keep its choice, set localPref in every BGPAdvertisement before you migrate: 100 if none has one, otherwise less than the others.",
    },
    {
      isApplicable: hasTrait(installed, "setsHoldTime"),
      impact: "first",
      kind: "BGPPeer",
      names: selectNames(peers, ({ spec }) => parsePeerTimers(spec, () => undefined).holdSeconds === 0),
      text: "Your MetalLB reads a timer of 0s as not set, and uses a hold time of 90 s. For Troupe, as for MetalLB 0.14.9 and later, the hold time is then 0, so the router would keep the routes of a dead node forever. Set holdTime to 90s, also in your own manifests.",
    },
    {
      isApplicable: usesBuiltInBgp && hadLongHold,
      impact: "different",
      kind: "BGPPeer",
      names: selectNames(peers, ({ spec }) => lacksTimers(spec) && !isShortened(spec)),
      text: "The default hold time changes from 180 s with FRR to 90 s with built-in BGP.",
    },
    {
      isApplicable: usesBuiltInBgp,
      impact: "different",
      kind: "BGPPeer",
      names: selectNames(peers, ({ spec }) => isShortened(spec)),
      text: `The default hold time changes from ${hadLongHold ? 180 : 90} s to ${shortHoldSeconds} s if the router is FRR or GoBGP, so that it drops a dead node's routes sooner. A network fault of 7 s or a failover of the router can then end the sessions, and a reset by the router is no longer graceful. Other routers are offered 90 s. To keep today's behavior, set holdTime to ${hadLongHold ? 180 : 90}s before you migrate.`,
    },
  ]
}
