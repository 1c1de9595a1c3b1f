// Runs ava, and exits after its report. With ava's own entry point, a process that a test left behind keeps the run open, if
// it inherited the test's output.
const cli = new URL("../../node_modules/ava/lib/cli.js", import.meta.url)
const { default: run } = (await import(cli.href)) as { default: () => Promise<void> }

await run()
// In watch mode, there is no result yet.
if (process.exitCode !== undefined) setTimeout(() => process.stdout.write("", () => process.exit()), 1_000).unref()
