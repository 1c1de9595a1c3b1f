// Ends the gate: `totals.ts FOLDER [EXIT-CODE SECONDS COMMAND]…`. The folder has the commands' reports, numbered from 0.
import { addReport, createReport, getSkipReason, printReport } from "./report.ts"

const [folder, ...steps] = process.argv.slice(2)
const sum = createReport()
for (let index = 0; 3 * index < steps.length; index++) {
  const [code, seconds = "", command] = steps.slice(3 * index)
  const { failed, stageTimes } = addReport(sum, `${folder}/${index}.json`)
  console.log([`${seconds.padStart(6)} s  ${command}`, ...stageTimes].join("\n            "))
  if (code === "0") continue
  sum.failures.push(`Failed: ${command}`)
  if (failed === 0) sum.failed++
}

// The gate installs all that the tests need. It cannot change the kernel.
const isAllowed = (title: string) => getSkipReason(title).startsWith("this kernel has no ")
const refused = sum.skipped.filter((title) => !isAllowed(title))
sum.failures.push(...refused.map((title) => `Must not be skipped: ${title}`))
sum.failed += refused.length
printReport({ ...sum, skipped: sum.skipped.filter(isAllowed) })
process.exitCode = sum.failed === 0 ? 0 : 1
