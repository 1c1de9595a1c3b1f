// A step of `npm test -- --changed`: prints the test files that import what differs from `main`.
import { execFileSync } from "node:child_process"
import { cruise } from "dependency-cruiser"

/**
 * Returns the test files that are among `changed` or import one of them, directly or not, and the changed files that none
 * imports. Imports of types do not count. The tests of `test/process` are slow, so they count only for their own module.
 * All paths are relative to `baseDir`.
 */
export async function findAffected(changed: readonly string[], baseDir = process.cwd()) {
  const { output } = await cruise(["test/unit", "test/process"], {
    baseDir,
    parser: "swc",
    tsPreCompilationDeps: true,
    exclude: "node_modules",
    skipAnalysisNotInRules: true,
  })
  if (typeof output === "string") throw new Error(output)

  const imports = output.modules.flatMap(({ source, dependencies }) =>
    dependencies.flatMap(({ resolved, dependencyTypes }) =>
      dependencyTypes.includes("type-only") ? [] : { source, resolved },
    ),
  )
  const importers = Map.groupBy(imports, ({ resolved }) => resolved)
  const isCruised = (file: string) => output.modules.some(({ source }) => source === file)

  const listTests = (file: string) => {
    const reached = new Set([file])
    for (const one of reached) for (const { source } of importers.get(one) ?? []) reached.add(source)
    const folders = ["test/unit/", `test/process/${file.split("/")[0]}/`]
    return [...reached].filter(
      (one) =>
        one.endsWith(".test.ts") && (one === file ? isCruised(one) : folders.some((folder) => one.startsWith(folder))),
    )
  }

  return {
    tests: [...new Set(changed.flatMap(listTests))].sort(),
    untested: changed.filter((file) => listTests(file).length === 0),
  }
}

/** Returns the command whose tests cover a file that no quick test imports. */
export function suggestTests(file: string): string {
  if (/^test\/.*\.test\.ts$/.test(file)) return `npm test -- ${file}`
  if (file.endsWith(".md")) return "npm test"
  if (file.startsWith("deploy/")) return "npm test -- test/integration/deploy"
  if (file.startsWith(".github/")) return "actionlint"
  return "npm run test:all"
}

if (import.meta.main) {
  const git = (...args: readonly string[]) => execFileSync("git", args, { encoding: "utf8" }).split("\n").slice(0, -1)
  const changed = [
    ...git("diff", "--name-only", "--diff-filter=d", "--merge-base", "main"),
    ...git("ls-files", "--others", "--exclude-standard"),
  ]
  const { tests, untested } = await findAffected(changed)
  for (const [command, files] of Map.groupBy(untested, suggestTests))
    console.log(`Not tested here: ${files.join(", ")}. Run: ${command}`)
  for (const file of tests) console.log(file)
}
