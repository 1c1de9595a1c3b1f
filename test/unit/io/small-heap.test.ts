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
})
