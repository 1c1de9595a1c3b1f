/** What differs between the versions of MetalLB. The facts are from the sources of its tags 0.13.0 to 0.16.1. */

/** `since` is the first version with a trait, and `before` the first one that has lost it. */
interface VersionRange {
  readonly since?: string
  readonly before?: string
}

const traits = {
  /** This table covers the version. */
  known: { since: "0.13.0", before: "0.17.0" },

  // Where the configuration comes from.
  readsConfigMap: { before: "0.13.0" },
  readsAddressPools: { before: "0.14.0" },
  /** It reads only the annotations that start with `metallb.universe.tf/`. */
  ignoresNewPrefix: { before: "0.14.9" },
  /** A pool whose `serviceAllocation` has only a priority serves no Service. */
  skipsPriorityPools: { before: "0.15.0" },

  // Who announces what.
  ignoresNetworkCondition: { before: "0.13.10" },
  usesVirtualInterfaces: { before: "0.13.10" },
  ignoresExcludeLabel: { before: "0.14.0" },
  skipsCordonedNodes: { since: "0.14.9", before: "0.15.0" },
  /** It announces a Service with `allow-shared-ip` even if its L2Advertisement has `serviceSelectors`. */
  sharesWithSelectors: { before: "0.16.2" },
  /** With FRR, each session carries IPv4 and IPv6. BGPPeers have no field `dualStackAddressFamily`. */
  sendsBothFamilies: { before: "0.15.0" },
  /** The default hold time is 90 s with FRR too, and `holdTime: 0s` selects it. */
  setsHoldTime: { before: "0.14.9" },

  // What it reports.
  writesLayer2Status: { since: "0.14.6" },
  writesBgpStatus: { since: "0.15.0" },
  /** The metrics need neither TLS nor a token. */
  servesPlainMetrics: { before: "0.16.0" },
} satisfies Record<string, VersionRange>

/**
 * Returns true if the image tag `version` has the trait. A tag that is no version, such as `main`, has none: it gets the newest
 * rules, and no report is expected from it.
 */
export function hasTrait({ version }: { readonly version: string }, trait: keyof typeof traits): boolean {
  const number = /^v?(\d+\.\d+\.\d+)/.exec(version)?.[1]
  if (number === undefined) return false
  const isBefore = (other: string) => number.localeCompare(other, "en", { numeric: true }) < 0
  const { since, before }: VersionRange = traits[trait]
  return (since === undefined || !isBefore(since)) && (before === undefined || isBefore(before))
}
