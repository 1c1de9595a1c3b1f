// ava loads this module before each test file. It configures fast-check for the files that import it.
import { readFileSync } from "node:fs"
import ava from "ava"
import type { PluginInstance } from "fast-check"
import { seed } from "./seed.ts"

/** Shrinking a large input can take minutes, and ava would time out without showing the counterexample. */
const maxShrinkMs = 5_000

// Every test file is a process, and most need not pay for loading fast-check.
if (readFileSync(new URL(ava.meta.file), "utf8").includes('from "fast-check"')) {
  const fc = await import("fast-check")
  // Otherwise most generators stop at 10 items, whatever their `maxLength`.
  fc.configureGlobal({ defaultSizeToMaxWhenMaxSpecified: true, seed })
  // The clock starts at the first failure. `interruptAfterTimeLimit` would also cut short a slow test that has not failed.
  fc.installGlobalPlugin((): PluginInstance<unknown> => {
    let deadlineMs = Number.POSITIVE_INFINITY
    const observe = (result: unknown) => {
      const hasFailed = result !== null && !fc.PreconditionFailure.isFailure(result)
      if (hasFailed) deadlineMs = Math.min(deadlineMs, performance.now() + maxShrinkMs)
    }
    return {
      decorateRun: (run) => (input, context) => {
        if (performance.now() > deadlineMs) return new fc.PreconditionFailure(true)
        const result = run(input, context)
        if (result instanceof Promise) void result.then(observe)
        else observe(result)
        return result
      },
    }
  })
}
