import { diagnoseServices } from "../../../admin/diagnose/diagnose-services.ts"
import type { Diagnosis } from "../../../diagnosis/diagnosis.ts"
import type { TestLab } from "../../../lab/lab.ts"
import { systemNamespace } from "../../../lab/objects.ts"
import { runProgram } from "../../../lab/run.ts"

/** Diagnoses one Service of a lab, or all. `from` is a client's address. */
export const diagnoseLab = async (lab: TestLab, service?: string, from?: string): Promise<readonly Diagnosis[]> =>
  (
    await diagnoseServices(service, {
      lab: lab.layout.name,
      troupeNamespace: systemNamespace,
      ...(from !== undefined && { from }),
    })
  ).diagnoses

/** Asks curl on the lab's client. Returns a complaint if "works" or "does not answer" is not what it gets at port 80. */
export async function findContradiction(lab: TestLab, found: Diagnosis | undefined): Promise<readonly string[]> {
  const [, verdict, address] =
    /^\S+ (works|does not answer) at (\S+?)(?:: | from (?!clients))/.exec(found?.line ?? "") ?? []
  const isOtherPort = found?.checks.some(
    ({ step, result, port = 80 }) => step === "ingress" && result === "failed" && port !== 80,
  )
  if (address === undefined || isOtherPort) return []
  const url = `http://${address.includes(":") ? `[${address}]` : address}/`
  const curl = ["curl", "--noproxy", "*", "--max-time", verdict === "works" ? "8" : "0.2", url]
  const { code } = await runProgram("ip", ["netns", "exec", lab.layout.client.namespace, ...curl])
  return (code === 0) === (verdict === "works") ? [] : [`curl exits with ${code}, but ${found?.line}`]
}
