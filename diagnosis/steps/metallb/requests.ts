/** Finds the requests for an address or a pool that MetalLB's controller has not followed. */
import { quoteText, shell } from "../../../common/plain-text.ts"
import type { ParsedService } from "../../../config/objects.ts"
import { getRequestedIps, getRequestedPool, parseCurrentAddresses } from "../../../decisions/allocation/request.ts"
import { buildFailedCheck } from "../../checks.ts"
import type { ServiceCheck } from "../../diagnosis.ts"
import type { DiagnosisInput } from "../../input.ts"
import { formatList, listServiceAddresses } from "../../text.ts"

/** Names each annotation that this version does not read, unless the Service has it with the old prefix too. */
export function describeIgnoredAnnotations({ metallb, balancer, service }: DiagnosisInput): readonly string[] {
  return Object.keys(metallb?.ignoredAnnotations ?? {}).flatMap((key) => {
    const read = key.replace("metallb.io", balancer.annotationPrefix)
    return read in service.annotations
      ? []
      : `MetalLB ${metallb?.version} ignores the annotation ${key}. It reads only ${read}`
  })
}

/** Fails if the Service has an address, but not the one that it requests. Clients may well use the requested one. */
export function checkRequest(input: DiagnosisInput): readonly ServiceCheck[] {
  const { metallb, service } = input
  if (metallb?.controller === undefined) return []

  const ignored = describeIgnoredAnnotations(input)
  const annotations = { ...service.annotations, ...(ignored.length > 0 && metallb.ignoredAnnotations) }
  const wanted = describeUnmet(input, { ...service, annotations })
  if (wanted === undefined) return []

  const isPrefixOnly = describeUnmet(input, service) === undefined
  const explanation = isPrefixOnly ? explainPrefix(input, metallb.version, ignored) : explainUnfollowed(input)
  return [
    buildFailedCheck(
      {},
      {
        ...explanation,
        cause: "request-ignored",
        isPartial: true,
        effect: `${service.key} does not have ${wanted}`,
        measured: `the Service requests ${wanted}, and has ${formatList(listServiceAddresses(input))}`,
      },
    ),
  ]
}

const explainPrefix = ({ balancer }: DiagnosisInput, version: string, ignored: readonly string[]) => ({
  reason: `MetalLB ${version} ignores annotations that start with metallb.io/`,
  evidence: ignored,
  hasIgnoredAnnotations: true,
  fix: [
    {
      text: `Write the annotation with the prefix ${balancer.annotationPrefix}/. The Service then gives up its current address`,
    },
  ],
})

const explainUnfollowed = ({ balancer, installNamespace }: DiagnosisInput) => ({
  reason: "the controller has not followed the request",
  fix: [
    {
      text: "Check the controller's log",
      run: shell`kubectl -n ${installNamespace} logs ${balancer.controller} --tail=50`,
    },
  ],
})

function describeUnmet({ pool }: DiagnosisInput, service: ParsedService): string | undefined {
  const missing = getRequestedIps(service).filter((ip) => !parseCurrentAddresses(service).includes(ip))
  if (missing.length > 0) return formatList(missing)
  const name = getRequestedPool(service)
  return name === "" || pool === undefined || name === pool.name ? undefined : `an address of pool ${quoteText(name)}`
}
