/** The parts from which `avoidance-rules.ts` and `ping-rules.ts` build their tables. As in `pass-rules.ts`, nft must be able to read back each rule. */
import type { SourceRange } from "../common/nat-tables.ts"
import { parseAddressBytes } from "./ip-address.ts"
import * as nft from "./nftables.ts"
import { families } from "./pass-rules.ts"

/** A rule, as the parts that are evaluated in order. */
export type Rule = readonly nft.Expressions[]

export interface Chain {
  readonly name: string
  readonly base?: { readonly type: "nat" | "filter"; readonly hook: "prerouting" | "output"; readonly priority: number }
  readonly rules: readonly Rule[]
}

export interface TableLayout {
  /** The elements of the set `lease`. */
  readonly protocols: readonly number[]
  readonly sets: readonly {
    readonly name: string
    readonly type: nft.Attributes
    readonly elements: Iterable<nft.Attributes>
  }[]
  readonly chains: readonly Chain[]
}

/** The elements that a set loses and gains. */
export interface SetChange {
  readonly name: string
  readonly removed: Iterable<nft.Attributes>
  readonly added: Iterable<nft.Attributes>
}

/** kube-proxy's DNAT has this priority, in both of its modes. */
export const dnatPriority = -100
/** The attributes of a map to verdicts (NFT_SET_MAP, NFT_DATA_VERDICT). */
export const toVerdicts = { 3: 8, 6: 0xffffff00 }

export const toBytes = (address: string): Uint8Array => parseAddressBytes(address) ?? new Uint8Array()

export const hasLease: Rule = [nft.loadMeta("l4proto"), nft.isIn("lease")]
export const isTranslated: Rule = [nft.loadConntrackStatus, nft.testBits("any", nft.toHostOrder(0x20))]
export const hasProtocol = (protocol: number): Rule => [
  nft.loadMeta("l4proto"),
  nft.compare("==", Uint8Array.of(protocol)),
]

/** Returns two base chains with these rules: for the packets that arrive, and for those of the node itself. */
export const buildBaseChains = (type: "nat" | "filter", priority: number, rules: readonly Rule[]): readonly Chain[] =>
  (["prerouting", "output"] as const).map((hook) => ({
    name: `${type}-${hook}`,
    base: { type, hook, priority },
    rules,
  }))

export function isFrom(family: keyof typeof families, { address, length }: SourceRange): Rule {
  if (length === 0) return []
  const { source, bytes } = families[family]
  const mask = Uint8Array.from({ length: bytes }, (_, index) => 0xff00 >> Math.max(0, Math.min(8, length - 8 * index)))
  return [nft.loadHeader("network", source, bytes), nft.applyMask(mask), nft.compare("==", toBytes(address))]
}
