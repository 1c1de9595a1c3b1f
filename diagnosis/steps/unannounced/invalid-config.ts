import { suggestConfigCheck } from "../../checks.ts"
import type { DiagnosisFinding } from "../../diagnosis.ts"
import type { DiagnosisInput } from "../../input.ts"
import { suggestStaleCheck } from "../metallb/reports.ts"

const maxErrors = 5

/** Blames the configuration's errors. A speaker may have kept an older configuration, or left a part of this one out. */
export const explainInvalidConfig = (input: DiagnosisInput): Omit<DiagnosisFinding, "effect"> => ({
  cause: "configuration-not-in-force",
  reason: "the configuration is invalid, so the speakers do not advertise the address",
  measured: "the speakers have rejected what the address needs",
  evidence: input.configurationErrors.slice(0, maxErrors),
  ...(input.staleReport && input.configurationErrors.length <= maxErrors && { report: input.staleReport }),
  fix: [...suggestStaleCheck(input), suggestConfigCheck(input)],
})
