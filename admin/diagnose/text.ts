import type { Advice, Diagnosis, Step } from "../../diagnosis/diagnosis.ts"
import { filled } from "../status/table.ts"

const signs = { ok: "ok", fail: "FAIL", unseen: "-" } as const
const margin = "      "

/** The first line, and where something is wrong all that is known of it. Commands are never cut: they are to be copied. */
export function describeDiagnosis(diagnosis: Diagnosis, width: number, verbose: boolean): string {
  const { state, line, steps, why, fix, see, notes } = diagnosis
  const lines = [line]
  const shown = state === "broken" || verbose ? together(steps) : []
  const column = Math.max(...shown.map(({ name }) => name.length)) + 2
  if (shown.length > 0) lines.push("", ...shown.flatMap((step) => describeStep(step, column, width)))
  const parts = [
    why.flatMap((text) => filled(text, width - margin.length, "", "")),
    fix.flatMap((advice) => describeAdvice(advice, width)),
    see.flatMap((advice) => describeAdvice(advice, width)),
    notes.flatMap((text) => filled(text, width - margin.length, "", "")),
  ]
  for (const [i, part] of parts.entries()) {
    if (part.length === 0) continue
    lines.push(
      "",
      ...part.map(
        (text, at) => `${at === 0 ? ["why", "fix", "see", "note"][i]?.padEnd(margin.length) : margin}${text}`,
      ),
    )
  }
  return lines.join("\n")
}

/** A line for each Service that does not work, then a count. */
export function describeAll(all: readonly Diagnosis[], width: number, verbose: boolean): string {
  const ours = all.filter(({ state }) => state !== "not-ours")
  const broken = ours.filter(({ state }) => state === "broken")
  const unseen = ours.filter(({ state }) => state === "unseen")
  const services = `${ours.length} ${ours.length === 1 ? "Service" : "Services"}`
  const verdict =
    broken.length > 0
      ? `${broken.length} ${broken.length === 1 ? "does" : "do"} not work`
      : unseen.length > 0
        ? "all are announced"
        : ours.length === 1
          ? "it works"
          : `${ours.length} work`
  const lines = verbose ? ours.map((one) => `${describeDiagnosis(one, width, true)}\n`) : broken.map(({ line }) => line)
  return [...lines, `${services} looked at, ${verdict}`, ...notLooked(unseen, ours.length), ...notesOf(ours)].join("\n")
}

const mostNotes = 5

/** What is said of many is said once. */
function notesOf(all: readonly Diagnosis[]): readonly string[] {
  const notes = [...new Set(all.flatMap((one) => one.notes))]
  const more = notes.length > mostNotes ? [`note: ${notes.length - mostNotes} more, with --verbose`] : []
  return [...notes.slice(0, mostNotes).map((note) => `note: ${note}`), ...more]
}

function notLooked([first, ...others]: readonly Diagnosis[], all: number): readonly string[] {
  if (first?.notLooked === undefined) return []
  const count = others.length + 1
  return [`not looked at the network${count === all ? "" : ` for ${count} of them`}: ${first.notLooked}`]
}

interface Shown extends Pick<Step, "result" | "text"> {
  /** Of one step, or of several. */
  readonly name: string
}

function describeStep({ name, result, text }: Shown, column: number, width: number): readonly string[] {
  const head = `  ${signs[result].padEnd(6)}${name.padEnd(column)}`
  return filled(text, width - head.length, "", "").map(
    (line, i) => `${i === 0 ? head : " ".repeat(head.length)}${line}`,
  )
}

/** Steps that say the same stand on one line. */
const together = (steps: readonly Step[]): readonly Shown[] =>
  steps.reduce<readonly Shown[]>((lines, { step, result, text }) => {
    const last = lines.at(-1)
    if (last === undefined || last.text !== text) return [...lines, { name: step, result, text }]
    return [...lines.slice(0, -1), { ...last, name: `${last.name}, ${step}` }]
  }, [])

function describeAdvice({ text, run }: Advice, width: number): readonly string[] {
  const said = text === undefined ? [] : filled(run === undefined ? text : `${text}:`, width - margin.length, "", "")
  return [...said, ...(run === undefined ? [] : [`${text === undefined ? "" : "  "}${run}`])]
}
