import { diagnoseServices } from "../../../admin/diagnose/diagnose-services.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import type { Lab } from "../../../lab/lab.ts"
import { systemNamespace } from "../../../lab/objects.ts"

/** What `troupe diagnose` says in a lab: of one Service, or of all. `from`: a client's address. */
export const lookAt = (lab: Lab, service?: string, from?: string): Promise<readonly Diagnosis[]> =>
  diagnoseServices(service, {
    lab: lab.layout.name,
    troupeNamespace: systemNamespace,
    ...(from !== undefined && { from }),
  })
