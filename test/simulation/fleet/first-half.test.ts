// Runs seeded cluster simulations. `nightly.ts` runs 1,000 of them.
import { testSeeds } from "./seeds.ts"

testSeeds(1, 10)
