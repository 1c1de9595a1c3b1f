import { xoroshiro128plus } from "pure-rand/generator/xoroshiro128plus"
import type { RandomSource } from "../../../cluster/swim/state.ts"

/** Returns a deterministic random number generator. */
export function fixedRandom(seed: number): RandomSource {
  const generator = xoroshiro128plus(seed)
  return { u32: () => generator.next() >>> 0 }
}
