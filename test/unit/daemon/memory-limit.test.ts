import test from "ava"
import { checkMemoryLimit, estimateMemoryMib } from "../../../daemon/memory-limit.ts"

test("a speaker warns only about a memory limit that is too low, such as MetalLB's 100Mi", (t) => {
  t.regex(
    checkMemoryLimit(100 * 2 ** 20) ?? "",
    /^the memory limit of this Pod is 100 MiB, and a speaker needs 128 MiB/,
  )
  t.is(checkMemoryLimit(128 * 2 ** 20), undefined)
  t.is(checkMemoryLimit(0), undefined, "unknown")
  t.is(checkMemoryLimit(2 ** 64), undefined, "none")
})

test("the limit for a large cluster is above the peaks that the benchmarks have measured", (t) => {
  t.true(estimateMemoryMib(5_000).speaker > 217)
  t.true(estimateMemoryMib(10_000).speaker > 299)
  for (const [services, peakMib] of [
    [1_000, 185],
    [2_000, 263],
    [5_000, 312],
    [10_000, 437],
  ] as const)
    t.true(estimateMemoryMib(services).controller > peakMib, `${services} Services`)
})
