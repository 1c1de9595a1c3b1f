/**
 * The seed of all property tests, the BGP fuzzer and some simulations. It is fixed, so that each run of a commit has the
 * same inputs. `npm run nightly` tries other seeds.
 */
export const seed = Number(process.env["TROUPE_TEST_SEED"] ?? 1)

/** Returns the range of `count` seeds that belongs to `seed`, such as "1-1000" for 1. Consecutive seeds share none. */
export function getSeedRange(count: number): string {
  // The generators take 32 bits.
  const first = ((seed - 1) * count) % 2 ** 31
  return `${first + 1}-${first + count}`
}
