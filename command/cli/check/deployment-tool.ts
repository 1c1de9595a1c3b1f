import type { ApiObject } from "../../../kubernetes/objects.ts"

/** A program that keeps MetalLB as its own files describe it, and so undoes a change by Helm or kubectl. */
export interface DeploymentTool {
  readonly name: string
  /** False if the tool applies the objects itself. A Helm release is then a leftover. */
  readonly runsHelm: boolean
  /** Flux's HelmRelease, if one has installed MetalLB. */
  readonly helmRelease?: { readonly namespace: string; readonly name: string }
}

/** `mark` matches the key of a label or an annotation, or the name of a field manager. */
const tools = [
  { name: "Flux", runsHelm: false, mark: /^kustomize\.toolkit\.fluxcd\.io\/name$/ },
  { name: "Argo CD", runsHelm: false, mark: /^argocd(-controller|\.argoproj\.io\/(instance|tracking-id))$/ },
  { name: "Rancher", runsHelm: true, mark: /^objectset\.rio\.cattle\.io\// },
  { name: "Terraform", runsHelm: true, mark: /^terraform/i },
  { name: "Pulumi", runsHelm: true, mark: /^pulumi/ },
]

/** Returns the tool that has left its mark on a workload. A tool that only calls `helm` leaves none. */
export function detectDeploymentTool({ metadata }: ApiObject): DeploymentTool | undefined {
  const { labels, annotations, managedFields } = metadata ?? {}
  const name = labels?.["helm.toolkit.fluxcd.io/name"]
  const namespace = labels?.["helm.toolkit.fluxcd.io/namespace"] ?? metadata?.namespace ?? ""
  if (name) return { name: "Flux", runsHelm: true, helmRelease: { namespace, name } }

  const managers = (managedFields ?? []).map(({ manager }) => manager ?? "")
  const marks = [...Object.keys({ ...labels, ...annotations }), ...managers]
  const tool = tools.find(({ mark }) => marks.some((one) => mark.test(one)))
  return tool && { name: tool.name, runsHelm: tool.runsHelm }
}
