import { type DiagnoseRequest, diagnoseServices } from "../../admin/diagnose/diagnose-services.ts"
import { describeDiagnoses, describeDiagnosis } from "../../admin/diagnose/text.ts"
import { print } from "../../common/output.ts"
import type { Diagnosis } from "../../diagnosis/diagnosis.ts"
import { summarizeChecks } from "../../diagnosis/summary.ts"
import { isStructuredOutput, printStructured } from "../output.ts"
import type { OutputFormat } from "../connect-options.ts"
import { parseTimeoutMs, repeatUntilOk, type WaitOptions } from "../waiting.ts"

export interface DiagnoseOptions extends DiagnoseRequest, Partial<WaitOptions> {
  readonly verbose?: boolean
  readonly output: OutputFormat
}

/**
 * Runs `troupe diagnose` and returns the exit code.
 * @throws {UserError} if the cluster cannot be read, or the Service does not exist.
 */
export async function runDiagnoseCommand(name: string | undefined, options: DiagnoseOptions): Promise<number> {
  const { output, verbose = false, timeout } = options
  const signal =
    timeout === undefined ? new AbortController().signal : AbortSignal.timeout(Math.ceil(parseTimeoutMs({ timeout })))
  let found: readonly Diagnosis[] = []
  async function attempt() {
    const earlier = new Map(found.map((diagnosis) => [diagnosis.service, diagnosis]))
    const later = await diagnoseServices(name, { ...options, signal, onProgress: showProgress }).finally(clearProgress)
    // `--wait` repeats the diagnosis.
    // If `--timeout` interrupts a repetition, keep each unfinished Service's earlier result.
    found = later.map((diagnosis) =>
      signal.aborted && diagnosis.state === "unknown" ? (earlier.get(diagnosis.service) ?? diagnosis) : diagnosis,
    )
    return summarizeChecks(found.flatMap(({ checks }) => checks))
  }
  const { exitCode } = await repeatUntilOk(
    { ...options, timeout: timeout ?? "5m" },
    attempt,
    ({ state }) => state === "works" || (options.probe === false && state === "unknown"),
  )
  const width = Math.min(process.stdout.columns ?? 100, 120)
  const [only] = found
  if (isStructuredOutput(output)) printStructured(output, name === undefined ? found : only)
  else if (name !== undefined && only !== undefined) print(describeDiagnosis(only, width, verbose))
  else print(describeDiagnoses(found, width, verbose))
  return exitCode
}

const barWidth = 30

function showProgress(done: number, total: number): void {
  if (!process.stderr.isTTY || total < 2) return
  const bar = "#".repeat(Math.floor((barWidth * done) / total)).padEnd(barWidth, "-")
  process.stderr.write(`\rTesting Services [${bar}] ${done}/${total}`)
}

function clearProgress(): void {
  if (process.stderr.isTTY) process.stderr.write("\r\u001b[K")
}
