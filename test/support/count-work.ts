import { Session } from "node:inspector/promises"
import util from "node:util"

/**
 * Returns a function that counts the work of a call: each block of JavaScript that runs, and each item that a built-in search,
 * copy or comparison may visit. It does not see into regular expressions. Import the code afterwards, or V8 counts only its calls.
 */
export async function startCounting(): Promise<(run: () => unknown) => Promise<number>> {
  const session = new Session()
  session.connect()
  await session.post("Profiler.enable")
  await session.post("Profiler.startPreciseCoverage", { callCount: true, detailed: true })

  let items = 0
  const countLeaves = (value: unknown): number =>
    typeof value === "object" && value !== null
      ? Object.values(value).reduce<number>((sum, member) => sum + countLeaves(member), 1)
      : 1
  function meter(owner: object, name: string, measure: (self: unknown, result: unknown, args: unknown[]) => number) {
    const original = Reflect.get(owner, name) as (...args: unknown[]) => unknown
    Reflect.set(owner, name, function (this: unknown, ...args: unknown[]) {
      const result = original.apply(this, args)
      items += measure(this, result, args)
      return result
    })
  }

  for (const name of ["includes", "indexOf"]) meter(Array.prototype, name, (self) => (self as unknown[]).length)
  for (const name of ["slice", "concat", "flat"]) meter(Array.prototype, name, (_, copy) => (copy as unknown[]).length)
  meter(util, "isDeepStrictEqual", (_, __, [value]) => countLeaves(value))
  process.getBuiltinModule("node:module").syncBuiltinESMExports()

  return async (run) => {
    await session.post("Profiler.takePreciseCoverage")
    items = 0
    await run()
    const builtIn = items
    const { result } = await session.post("Profiler.takePreciseCoverage")
    const functions = result.filter(({ url }) => url.startsWith("file:")).flatMap((script) => script.functions)
    return functions.flatMap(({ ranges }) => ranges).reduce((sum, { count }) => sum + count, builtIn)
  }
}
