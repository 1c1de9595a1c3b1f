import test from "ava"
import { spawn } from "node:child_process"
import { once } from "node:events"
import { createInterface } from "node:readline"
import { fileURLToPath } from "node:url"
import { nextOutput } from "../../support/next-output.ts"

const program = fileURLToPath(new URL("./programs/log-burst.ts", import.meta.url))

for (const thread of ["main", "worker"])
  test(`a ${thread} thread goes on while nobody reads its log, and each line arrives whole or is counted`, async (t) => {
    const total = 5_000
    const child = spawn(process.execPath, [program, thread, String(total)])
    t.teardown(() => void child.kill())
    const dropped = Number(await nextOutput(child.stderr, program))
    t.true(dropped > 0 && dropped < total - 500, `${dropped} lines were dropped`)
    const numbers: number[] = []
    for await (const line of createInterface(child.stdout))
      if (numbers.push((JSON.parse(line) as { number: number }).number) === total - dropped) break
    t.is(new Set(numbers).size, total - dropped)
    t.deepEqual(
      numbers,
      numbers.toSorted((a, b) => a - b),
    )
  })

test("a process exits although nobody reads its log", async (t) => {
  const child = spawn(process.execPath, [program, "main", "5000"])
  child.stdin.end()
  t.deepEqual(await once(child, "exit"), [0, null])
})
