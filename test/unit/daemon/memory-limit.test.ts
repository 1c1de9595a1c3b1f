import test from "ava"
import { getLowMemoryLimitWarning } from "../../../daemon/memory-limit.ts"

test("a speaker warns only about a memory limit that is too low, such as MetalLB's 100Mi", (t) => {
  t.regex(
    getLowMemoryLimitWarning(100 * 2 ** 20) ?? "",
    /^the memory limit of this Pod is 100 MiB, and a speaker needs 128 MiB/,
  )
  t.is(getLowMemoryLimitWarning(128 * 2 ** 20), undefined)
  t.is(getLowMemoryLimitWarning(0), undefined, "unknown")
  t.is(getLowMemoryLimitWarning(2 ** 64), undefined, "none")
})
