import type { ApiAddressStatus } from "../../../actors/api-address/messages.ts"
import type { SpeakerStatus } from "../../../actors/announcer/messages.ts"
import { linkPage } from "../../../common/release.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { formatList } from "../../../diagnosis/text.ts"
import { apiKey } from "../../../decisions/api-address/settings.ts"
import { shell } from "../../../common/plain-text.ts"

export const apiGuide = linkPage("docs/guides/api-server.md")

type Report = ApiAddressStatus & { readonly node: string }

const groupReports = (statuses: readonly SpeakerStatus[]): ReadonlyMap<string, readonly Report[]> =>
  Map.groupBy(
    statuses.flatMap(({ node, apiAddress }) => (apiAddress === undefined ? [] : { ...apiAddress, node })),
    ({ ip }) => ip,
  )

const listNodes = (reports: readonly Report[]): readonly string[] => reports.map(({ node }) => node)

/** Returns a line for the API server's address, or for each while an upgrade changes it. */
export const describeApiAddress = (statuses: readonly SpeakerStatus[]): readonly string[] =>
  Array.from(groupReports(statuses), ([ip, reports]) => {
    const announcing = listNodes(reports.filter(({ announced }) => announced))
    const standbys = listNodes(reports.filter(({ announced, offer }) => !announced && offer === "ready"))
    const by = announcing.length === 0 ? "" : `announced by ${formatList(announcing)}`
    const next = standbys.length === 0 ? "" : `ready on ${formatList(standbys)}`
    return `API server's address ${ip}: ${[by, next].filter(Boolean).join(", ") || "not announced here"}`
  })

/** Returns what is wrong on one node, and what to do about it. */
function* listFaults(report: Report): Iterable<readonly [HealthFinding["result"], string, string]> {
  const { ip, server, certified, problem, service } = report
  if (server === "unready" || server === "stopped")
    yield [
      "warning",
      `the API server ${server === "stopped" ? "has stopped listening" : "is not ready"}`,
      "Read the logs of kube-apiserver and etcd on that node",
    ]
  if (certified === false)
    yield [
      "failed",
      `the API server's certificate does not name ${ip}, so clients refuse it there`,
      `Add the address to the certificate: ${apiGuide}`,
    ]
  if (problem !== undefined)
    yield [
      "failed",
      `${ip} cannot lead to the node's API server (${problem})`,
      "The speaker needs NET_ADMIN, and the Node an InternalIP in the family of the address",
    ]
  if (report.interface !== undefined)
    yield [
      "warning",
      `the interface ${report.interface} has the API server's address ${ip}, so the node answers even if its server fails`,
      `Remove the program that has added it, and then the address: ${apiGuide}`,
    ]
  if (service !== undefined)
    yield [
      "failed",
      `Service ${service} has the API server's address ${ip}, and is not announced`,
      "Request another address for the Service",
    ]
}

/** `isComplete` is true if all speakers have answered. */
export function checkApiAddress(statuses: readonly SpeakerStatus[], isComplete: boolean): readonly HealthFinding[] {
  const groups = groupReports(statuses)
  const faults = [...groups.values()]
    .flat()
    .flatMap((one) => Array.from(listFaults(one), (fault) => ({ ...one, fault })))
  const findings = [...Map.groupBy(faults, ({ fault }) => fault[1]).values()].flatMap((all) =>
    all.slice(0, 1).map(({ fault: [result, message, text] }): HealthFinding => {
      const nodes = listNodes(all)
      return {
        kind: "api-address",
        result,
        message: `${formatList(nodes)}: ${message}`,
        nodes,
        services: [apiKey],
        fix: [{ text }],
      }
    }),
  )

  for (const [ip, reports] of isComplete ? groups : []) {
    if (reports.some(({ announced }) => announced)) continue
    const message = `no node announces the API server's address ${ip}`
    const fix = [{ text: "Show each node's reason", run: shell`troupe explain ${ip}` }]
    findings.unshift({ kind: "api-address", result: "failed", message, fix })
  }
  return findings
}
