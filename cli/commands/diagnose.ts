import type { Diagnosis } from "../../diagnosis/diagnosis.ts"
import { type Asked, diagnoseServices } from "../../admin/diagnose/diagnose-services.ts"
import { describeAll, describeDiagnosis } from "../../admin/diagnose/text.ts"
import { exitCode } from "../../common/exit-code.ts"
import { print } from "../../common/output.ts"
import type { Output } from "../connect-options.ts"
import { untilFine, type Waiting } from "../waiting.ts"
import { isStructured, printStructured } from "../output.ts"

export interface DiagnoseOptions extends Asked, Waiting {
  readonly verbose?: boolean
  readonly output: Output
}

/** Gives the exit code. */
export async function diagnoseCommand(name: string | undefined, options: DiagnoseOptions): Promise<number> {
  const { output, verbose = false } = options
  const found = await untilFine(options, () => diagnoseServices(name, options), isFine)
  const width = Math.min(process.stdout.columns ?? 100, 120)
  const [only] = found
  if (isStructured(output)) printStructured(output, name === undefined ? found : only)
  else if (name !== undefined && only !== undefined) print(describeDiagnosis(only, width, verbose))
  else print(describeAll(found, width, verbose))
  return codeFor(found)
}

/** If no Service could be looked at on the network, nobody knows whether all is well. */
export function codeFor(found: readonly Pick<Diagnosis, "state">[]): number {
  if (!isFine(found)) return exitCode.wrong
  return found.length > 0 && found.every(({ state }) => state === "unseen") ? exitCode.unknown : exitCode.fine
}

const isFine = (found: readonly Pick<Diagnosis, "state">[]): boolean => found.every(({ state }) => state !== "broken")
