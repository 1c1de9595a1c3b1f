import type { Advice } from "../../../diagnosis/advice.ts"
import type { Diagnosis, DiagnosisStep } from "../../../diagnosis/diagnosis.ts"
import type { HealthFinding } from "../../../diagnosis/health-finding.ts"
import { summarizeChecks } from "../../../diagnosis/summary.ts"
import { formatList, pluralize, toSentence, deduplicate, inflect } from "../../../diagnosis/text.ts"
import { shell, toSingleLine, wrapText } from "../../../common/plain-text.ts"
import type { ClusterOptions } from "../connect/cluster.ts"
import { scopeCommand } from "../connect/scope.ts"

const signs = { passed: "ok", failed: "FAIL", unknown: "?", "not-applicable": "-" } as const

/** A terminal has 24 rows, and the next prompt takes one. */
const maxRows = 23

/**
 * Formats one diagnosis: the verdict, the cause, the fix and then the evidence. Unless it is verbose, it leaves out the least
 * important items until it fits a terminal. Commands are never wrapped, so that they can be copied.
 */
export function describeDiagnosis(diagnosis: Diagnosis, width: number, isVerbose: boolean, isInList = false): string {
  const { state, line, past, metallb } = diagnosis
  const shown = selectSteps(diagnosis, isVerbose).map((one) =>
    one.step === "troupe" && metallb === "all" ? { ...one, step: "daemons" } : one,
  )

  const column = Math.max(...shown.map(({ step }) => step.length)) + 2
  const format = (items: readonly (Advice | string)[]) =>
    items.map((item) => describeAdvice(typeof item === "string" ? { text: item } : item, width))
  const steps = shown.map((step) => describeStep(step, column, width))
  const candidates = format(diagnosis.candidates)
  const fix = format(diagnosis.fix)
  const evidence = format(diagnosis.evidence)
  const commands = format(diagnosis.commands)
  const warnings = format(diagnosis.warnings)

  const formatSection = (title: string, items: readonly (readonly string[])[]) =>
    items.length === 0 ? [] : [`${title}:`, ...items.flat()]
  const render = (...last: readonly string[]) =>
    [
      wrapText(line, width, "", ""),
      formatSection("Possible causes", candidates),
      formatSection("Fix", fix),
      state === "works" ? steps.flat() : formatSection("Evidence", [...steps, ...evidence]),
      formatSection("Inspect", commands),
      formatSection("Warnings", warnings),
      formatSection("Not tested", format(diagnosis.untested)),
      [...(past === undefined ? [] : wrapText(past, width, "", "")), ...last],
      (isInList ? [] : listClosingLines([diagnosis])).flatMap((text) => wrapText(text, width, "", "")),
    ]
      .flatMap((lines) => (lines.length === 0 ? [] : lines.join("\n")))
      .join("\n\n")

  let text = render()
  if (isVerbose || state === "works") return text

  const isTooTall = () => text.split("\n").reduce((sum, row) => sum + Math.ceil((row.length || 1) / width), 0) > maxRows
  /** The lists in the order in which they are shortened, each with the number of items that stay. */
  const cuts = [
    // Beside MetalLB, these commands are the only way to the nodes' end.
    [commands, metallb === undefined ? 0 : 2],
    [steps, 1],
    [warnings, 1],
    [evidence, 1],
    [candidates, 2],
    [warnings, 0],
    [evidence, 0],
    [commands, 0],
    [candidates, 1],
    [fix, 1],
  ] as const
  for (const [items, keep] of cuts)
    while (items.length > keep && isTooTall()) {
      items.pop()
      text = render("Use --verbose to see the rest.")
    }
  return text
}

const metallbNotes = {
  all: "This cluster runs MetalLB, so no test was run on the nodes themselves.",
  some: "Some nodes still run MetalLB, so no test was run on those nodes.",
}

/** Says once that this is MetalLB. Otherwise it may offer `--from nodes`, which is no fix: it ends the testing. */
function listClosingLines(all: readonly Diagnosis[]): readonly string[] {
  const share = all.find(({ metallb }) => metallb)?.metallb
  if (share !== undefined) return [metallbNotes[share]]
  const machine = all.find(({ unreachedFrom }) => unreachedFrom)?.unreachedFrom
  return machine === undefined
    ? []
    : [`If ${machine} is not meant to have access, --from nodes skips its test. That repairs nothing.`]
}

/** Unless it is verbose, a diagnosis shows the first check of each step that kept it from passing, failures first. */
function selectSteps({ state, steps, checks }: Diagnosis, isVerbose: boolean): readonly DiagnosisStep[] {
  if (isVerbose) return steps.filter(({ step }) => checks.some((check) => check.step === step))
  if (state === "works") return steps.filter(({ step }) => step === "client")
  const selected = (["failed", "unknown"] as const).flatMap((result) =>
    steps.flatMap(({ step, result: own }) => {
      const first = checks.find((check) => check.step === step && check.result === result && !check.untestable)
      return own === result && first !== undefined ? { step, result, text: first.message } : []
    }),
  )
  return selected.filter(({ text }, i) => selected.findIndex((other) => other.text === text) === i)
}

/** Groups the Services by the text that `getReason` returns, and formats one line for each group. */
function formatByReason(
  all: readonly Diagnosis[],
  getReason: (diagnosis: Diagnosis) => string | undefined,
  describeGroup: (count: number, reason: string | undefined) => string,
): readonly string[] {
  return [...Map.groupBy(all, getReason)].flatMap(([reason, group]) => {
    if (group.length === 1) return group.map(({ line }) => line)
    const services = group.map(({ service }) => service)
    return `${describeGroup(group.length, reason)} (${formatList(services, 3)})`
  })
}

/** Describes the broken Services, with one line for each cause. */
const formatFailureLines = (diagnoses: readonly Diagnosis[]): readonly string[] =>
  formatByReason(
    diagnoses.filter(({ state }) => state === "broken"),
    ({ reason }) => reason,
    (count, reason) => `${count} Services are broken because ${reason}`,
  )

/** Formats the output of `troupe diagnose` for several Services: failures, untested Services, warnings and a summary line. */
export function describeDiagnoses(
  diagnoses: readonly Diagnosis[],
  width: number,
  isVerbose: boolean,
  /** Findings that are printed elsewhere, and so are left out of the warnings. */
  shown: readonly HealthFinding[] = [],
  cluster: ClusterOptions = {},
): string {
  if (diagnoses.length === 0) return "No LoadBalancer Services found. Nothing was tested."

  const closing = listClosingLines(diagnoses)
  const summary = summarizeDiagnoses(diagnoses)
  const wrap = (lines: readonly string[]) => lines.flatMap((line) => wrapText(line, width, "", "  "))
  if (isVerbose) {
    const details = diagnoses.map((diagnosis) => `${describeDiagnosis(diagnosis, width, true, true)}\n`)
    return [...details, ...wrap(summary), ...wrap(closing)].join("\n")
  }

  const details = [
    ...formatFailureLines(diagnoses),
    ...formatUnknownLines(diagnoses),
    ...formatWarnings(diagnoses, shown),
  ]
  return [...wrap(details), ...wrap(summary), ...suggestDetails(diagnoses, cluster), ...wrap(closing)].join("\n")
}

/** Describes the Services that were not fully tested, with one line for each reason. */
function formatUnknownLines(diagnoses: readonly Diagnosis[]): readonly string[] {
  const unknown = diagnoses.filter(({ state }) => state === "unknown")
  const unreached = unknown.filter(({ unreachedFrom }) => unreachedFrom !== undefined)
  return [
    ...formatByReason(
      unreached,
      ({ unreachedFrom }) => unreachedFrom,
      (count, machine) => `${count} Services do not answer from ${machine}`,
    ),
    ...formatByReason(
      unknown.filter(({ unreachedFrom }) => unreachedFrom === undefined),
      ({ checks, silent }) => (silent ? "no answer was expected" : summarizeChecks(checks).unknown[0]),
      (count, reason) => `${count} Services were not fully tested because ${reason}`,
    ),
  ]
}

/** Counts the Services by their state, and says what could not be tested. */
function summarizeDiagnoses(diagnoses: readonly Diagnosis[]): readonly string[] {
  const { works = [], broken = [], unknown = [], unmanaged = [] } = Object.groupBy(diagnoses, ({ state }) => state)
  const product = diagnoses.some(({ metallb }) => metallb === "all") ? "MetalLB" : "Troupe"
  const groups = [
    [works, inflect(works, "works", "work")],
    [broken, "broken"],
    [unknown, "not fully tested"],
    [unmanaged, `not managed by ${product}`],
  ] as const
  const counts = groups.flatMap(([group, state]) => (group.length === 0 ? [] : `${group.length} ${state}`))

  const { untestable } = summarizeChecks(works.flatMap(({ checks }) => checks))
  const omitted = untestable.length - maxUntestable
  return [
    `${pluralize(diagnoses.length, "Service")}: ${counts.join(", ")}.`,
    ...untestable.slice(0, maxUntestable),
    ...(omitted > 0 ? [`${pluralize(omitted, "more check")} gave no result.`] : []),
  ]
}

/** Names the command for the first Service about which there is more to say. */
function suggestDetails(diagnoses: readonly Diagnosis[], cluster: ClusterOptions): readonly string[] {
  const { broken = [], unknown = [] } = Object.groupBy(diagnoses, ({ state }) => state)
  return [...broken, ...unknown.filter(({ skippedReason, silent }) => skippedReason === undefined && !silent)]
    .slice(0, 1)
    .map(({ service }) => `For details, run: ${scopeCommand(shell`troupe diagnose service ${service}`, cluster)}`)
}

const maxUntestable = 4
const maxWarnings = 5

function formatWarnings(all: readonly Diagnosis[], shown: readonly HealthFinding[]): readonly string[] {
  const isShown = (service: string, warning: string) =>
    shown.some(({ message, services }) => toSingleLine(message) === warning || services?.includes(service))
  const warnings = deduplicate(
    all.flatMap(({ service, warnings: own }) => own.filter((warning) => !isShown(service, warning))),
  )
  const lines = warnings.slice(0, maxWarnings).map((warning) => {
    const services = all.flatMap((diagnosis) => (diagnosis.warnings.includes(warning) ? diagnosis.service : []))
    return `Warning${services.length === all.length ? "" : ` for ${formatList(services, 2)}`}: ${toSentence(warning)}`
  })
  return warnings.length > maxWarnings ? [...lines, `Use --verbose to see all ${warnings.length} warnings.`] : lines
}

function describeStep(
  { step: name, result, text }: Omit<DiagnosisStep, "step"> & { readonly step: string },
  column: number,
  width: number,
): readonly string[] {
  const head = `  ${signs[result].padEnd(6)}${name.padEnd(column)}`
  return wrapText(text, width - head.length, "", "").map(
    (line, i) => `${i === 0 ? head : " ".repeat(head.length)}${line}`,
  )
}

function describeAdvice({ text, run }: Advice, width: number): readonly string[] {
  const lines =
    text === undefined ? [] : wrapText(run === undefined ? toSentence(text) : `${text}:`, width, "  - ", "    ")
  return run === undefined ? lines : [...lines, `      ${run}`]
}
