// Fuzzes each network-facing decoder with 10,000 malformed inputs. `nightly.ts` runs millions.
import test from "ava"
import { fuzz, targets } from "./decoders.ts"
import { Mutator } from "./mutator.ts"

for (const target of targets) {
  test.serial(`arbitrary bytes: ${target.name}`, (t) => {
    for (const bytes of target.good) t.is(target.try(bytes), undefined)
    t.is(fuzz(target, new Mutator(1), 10_000), undefined)
  })
}
