import { selectCluster, withCluster } from "../../../command/admin/connect/cluster.ts"
import { diagnoseServices } from "../../../command/admin/diagnose/diagnose-services.ts"
import { buildDiagnosisIndex } from "../../../command/admin/diagnose/diagnosis-index.ts"
import { gatherClusterState } from "../../../command/admin/diagnose/gather.ts"
import { describeDiagnosis } from "../../../command/admin/diagnose/text.ts"
import { findServiceFaults, groupServiceFaults } from "../../../command/admin/health/services.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import type { TestLab } from "../../../lab/lab.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"
import { countRows } from "../../support/cli/rows.ts"

/** Diagnoses one Service of a lab, or all. `from` is a client's address. */
export const diagnoseLab = async (lab: TestLab, service?: string, from?: string): Promise<readonly Diagnosis[]> =>
  (
    await diagnoseServices(service, {
      lab: lab.layout.name,
      troupeNamespace: systemNamespace,
      ...(from !== undefined && { from }),
    })
  ).diagnoses

/** Lists the findings of `troupe status`, `top` and the page, which send no traffic. */
export const listLabFindings = async (lab: TestLab): Promise<readonly HealthFinding[]> =>
  withCluster({ lab: lab.layout.name }, async (cluster) => {
    const selection = await selectCluster({ lab: lab.layout.name })
    const index = buildDiagnosisIndex(
      await gatherClusterState(cluster, selection, { installNamespace: systemNamespace }),
    )
    return [...index.findings, ...groupServiceFaults(findServiceFaults(index, index.services))]
  })

/**
 * Asks curl on the lab's client. Returns a complaint if "works" or "does not answer" is not what it gets at port 80, or if a
 * failure does not fit a terminal.
 */
export async function findContradiction(lab: TestLab, found: Diagnosis | undefined): Promise<readonly string[]> {
  const text = found?.state === "broken" ? describeDiagnosis(found, 80, false) : ""
  if (countRows(text) > 23) return [`too tall: ${text}`]
  const [, verdict, address] =
    /^\S+ (works|does not answer) at (\S+?)(?:: | from (?!clients|the nodes))/.exec(found?.line ?? "") ?? []
  const isOtherPort = found?.checks.some(
    ({ step, result, port = 80 }) => ["ingress", "client"].includes(step) && result === "failed" && port !== 80,
  )
  if (address === undefined || isOtherPort) return []
  const url = `http://${address.includes(":") ? `[${address}]` : address}/`
  const curl = ["curl", "--noproxy", "*", "--max-time", verdict === "works" ? "8" : "0.2", url]
  const { code } = await runProgram("ip", ["netns", "exec", lab.layout.client.namespace, ...curl])
  return (code === 0) === (verdict === "works") ? [] : [`curl exits with ${code}, but ${found?.line}`]
}
