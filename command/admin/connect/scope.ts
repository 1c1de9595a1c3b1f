import { shell } from "../../../common/plain-text.ts"
import type { Advice } from "../../../diagnosis/advice.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import type { ClusterOptions } from "./cluster.ts"
import { getLabDirectory } from "./local-labs.ts"

/** A simple command: from the start of a line, or from `;`, `|` or `&`, up to the next of these or a comment, outside quotes. */
const simpleCommand = /(?:'[^']*'|\\[^]|[^;|&#'\n])+|#.*/g

/**
 * Adds the flags that selected the cluster to each `kubectl`, `helm` and `troupe` in a shell command. Without them, a pasted
 * fix would change the cluster of the current context.
 */
export function scopeCommand(command: string, { kubeconfig, context, lab }: ClusterOptions): string {
  const format = (flags: Readonly<Record<string, string | undefined>>) =>
    Object.entries(flags)
      .map(([name, value]) => (value === undefined ? "" : shell` --${name} ${value}`))
      .join("")
  const file = lab === undefined ? kubeconfig : `${getLabDirectory(lab)}/kubeconfig`
  return command.replace(simpleCommand, (part) =>
    part
      .replace(/^\s*kubectl(?= )/, (start) => start + format({ kubeconfig: file, context }))
      .replace(/^\s*helm(?= )/, (start) => start + format({ kubeconfig: file, "kube-context": context }))
      .replace(/^\s*troupe .*\S/, (whole) => whole + format({ kubeconfig, context, lab })),
  )
}

/** Applies `scopeCommand` to the command of each advice. */
export const scopeAdvice = (advice: readonly Advice[], options: ClusterOptions): readonly Advice[] =>
  advice.map((one) => (one.run === undefined ? one : { ...one, run: scopeCommand(one.run, options) }))

/** Applies `scopeCommand` to the fix of each finding. */
export const scopeFindings = (findings: readonly HealthFinding[], options: ClusterOptions): readonly HealthFinding[] =>
  findings.map((one) => (one.fix === undefined ? one : { ...one, fix: scopeAdvice(one.fix, options) }))
