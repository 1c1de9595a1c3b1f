import test from "ava"
import { checkMemoryLimit } from "../../../daemon/memory-limit.ts"

test("a speaker warns only about a memory limit that is too low, such as MetalLB's 100Mi", (t) => {
  t.regex(
    checkMemoryLimit(100 * 2 ** 20) ?? "",
    /^the memory limit of this Pod is 100 MiB, and a speaker needs 128 MiB/,
  )
  t.is(checkMemoryLimit(128 * 2 ** 20), undefined)
  t.is(checkMemoryLimit(0), undefined, "unknown")
  t.is(checkMemoryLimit(2 ** 64), undefined, "none")
})
