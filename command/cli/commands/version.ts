import pkg from "../../../package.json" with { type: "json" }
import { findCommit } from "../../../common/commit.ts"
import { exitCode } from "../../../common/exit-code.ts"
import { printError, print } from "../../../common/output.ts"
import type { DaemonOptions } from "../../admin/connect/daemons.ts"
import { formatTable } from "../../admin/table.ts"
import type { OutputFormat } from "../connect-options.ts"
import type { RunningVersion } from "./version-daemons.ts"

export interface VersionOptions extends DaemonOptions {
  readonly client?: boolean
  readonly output: OutputFormat
}

/** Runs `troupe version` and returns the exit code. */
export async function runVersionCommand(options: VersionOptions): Promise<number> {
  const errors: string[] = []
  const daemons = options.client ? [] : await (await import("./version-daemons.ts")).listVersions(options, errors)
  const commit = findCommit()
  if (options.output === "json" || options.output === "yaml") {
    const { printStructured } = await import("../output.ts")
    printStructured(options.output, { troupe: pkg.version, commit, node: process.version, daemons })
  } else {
    const own = { component: "troupe", version: pkg.version, commit, locations: [] }
    const rows = [own, ...daemons].map((one) => [one.component, formatBuild(one), one.locations.join(", ")])
    print(formatTable(rows))
    const progress = describeProgress(daemons)
    if (progress !== undefined) print(`\n${progress}`)
  }
  for (const error of errors) printError(`troupe: ${error}`)
  if (errors.length > 0) return exitCode.unknown
  return daemons.every(({ version }) => version === pkg.version) ? exitCode.ok : exitCode.failed
}

const formatBuild = ({ version, commit }: RunningVersion): string => (commit ? `${version} (${commit})` : version)

/** Says how many daemons have reached the highest version. Undefined if all run the same build. */
export function describeProgress(daemons: readonly RunningVersion[]): string | undefined {
  const builds = new Set(daemons.map(formatBuild))
  const highest = [...builds].sort(new Intl.Collator("en", { numeric: true }).compare).at(-1)
  if (builds.size < 2) return undefined
  const count = (some: readonly RunningVersion[]) => some.flatMap(({ locations }) => locations).length
  const shares = [...Map.groupBy(daemons, ({ component }) => component)].map(
    ([component, all]) => `${count(all.filter((one) => formatBuild(one) === highest))} of ${count(all)} ${component}s`,
  )
  return `An upgrade or a rollback is not complete: ${shares.join(" and ")} run ${highest}.`
}
