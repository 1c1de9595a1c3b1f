import { syncBuiltinESMExports } from "node:module"
import { mock } from "node:test"
import v8 from "node:v8"
import test from "ava"
import { tuneV8 } from "../../../io/small-heap.ts"

test("the collector's flags follow the heap, as when a standby becomes the leader of a large cluster", (t) => {
  let heapMib = 12
  const flags: string[] = []
  mock.timers.enable({ apis: ["setInterval"] })
  mock.method(v8, "setFlagsFromString", (flag: string) => flags.push(flag))
  mock.method(v8, "getHeapSpaceStatistics", () => [{ space_name: "old_space", space_used_size: heapMib * 2 ** 20 }])
  syncBuiltinESMExports()
  t.teardown(() => {
    mock.reset()
    syncBuiltinESMExports()
  })
  function passWith(mib: number) {
    heapMib = mib
    mock.timers.tick(10_000)
    return flags.findLast((flag) => flag.endsWith("optimize-for-size"))
  }

  tuneV8()
  t.deepEqual([12, 70, 12].map(passWith), ["--optimize-for-size", "--no-optimize-for-size", "--optimize-for-size"])
  t.false(flags.includes("--maglev"))

  const findGrowth = (limitMib: number) => {
    mock.method(process, "constrainedMemory", () => limitMib * 2 ** 20)
    for (const mib of [12, 70]) passWith(mib)
    return flags.findLast((flag) => flag.startsWith("--heap-growing-percent="))?.split("=")[1]
  }
  t.deepEqual([0, 256, 8_192].map(findGrowth), ["50", "15", "50"], "a tight limit leaves less room for garbage")
})
