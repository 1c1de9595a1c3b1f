/**
 * The seed of all property tests and of the BGP fuzzer. It is fixed, so that each run of a commit has the same inputs.
 * `npm run nightly` tries other seeds.
 */
export const seed = Number(process.env["TROUPE_TEST_SEED"] ?? 1)
