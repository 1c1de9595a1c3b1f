import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus"
import type { Random } from "../../../cluster/swim/state.ts"

/** Returns a deterministic random number generator. */
export function fixedRandom(seed: number): Random {
  const generator = xoroshiro128plus(seed)
  return { u32: () => generator.next() >>> 0 }
}
