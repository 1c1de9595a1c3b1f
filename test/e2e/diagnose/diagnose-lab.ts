import { diagnoseServices } from "../../../admin/diagnose/diagnose-services.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import type { TestLab } from "../../../lab/lab.ts"
import { systemNamespace } from "../../../lab/objects.ts"

/** Diagnoses one Service of a lab, or all. `from` is a client's address. */
export const diagnoseLab = async (lab: TestLab, service?: string, from?: string): Promise<readonly Diagnosis[]> =>
  (
    await diagnoseServices(service, {
      lab: lab.layout.name,
      troupeNamespace: systemNamespace,
      ...(from !== undefined && { from }),
    })
  ).diagnoses
