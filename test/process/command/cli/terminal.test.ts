import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import fs from "node:fs"
import test from "ava"
import type { TroupeCommand } from "../../../../command/cli/command.ts"
import { listCompletions } from "../../../../command/cli/complete.ts"
import { createTroupeProgram } from "../../../../command/cli/program.ts"
import { childEnvironment } from "../../../support/child-environment.ts"
import { linux } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"

/** Tests the program with slow, full and closed pipes. */
const start = (args: readonly string[], stdout: "pipe" | number = "pipe"): ChildProcess =>
  spawn(process.execPath, ["command/cli/main.ts", ...args], {
    stdio: ["pipe", stdout, "pipe"],
    env: { ...childEnvironment, HOME: "/nowhere" },
  })

async function ended(child: ChildProcess) {
  let [out, error] = ["", ""]
  child.stdout?.on("data", (text) => void (out += text))
  child.stderr?.on("data", (text) => void (error += text))
  const [code] = await once(child, "close")
  return { code, out, error }
}

const pool = `apiVersion: metallb.io/v1beta1
kind: IPAddressPool
metadata: {name: a}
spec: {addresses: [192.0.2.0/24]}
status: {}
`

test("slow standard input is read completely", async (t) => {
  const child = start(["config", "check", "-f", "-"])
  const end = ended(child)
  // The data exceeds the pipe's buffer, so the write completes only after the program has read most of it.
  await new Promise<void>((resolve) => child.stdin?.write(`#${" ".repeat(600_000)}\n`, () => resolve()))
  child.stdin?.end(pool)
  const { code, out, error } = await end
  t.is(error, "")
  t.regex(out, /1 resource, mode native: valid/)
  t.is(code, 0)
})

const check = ["config", "check", "-f", "-"]

test("a closed pipe is not an error", async (t) => {
  const child = start(check)
  child.stdout?.destroy()
  child.stdin?.end(pool)
  t.deepEqual(await ended(child), { code: 0, out: "", error: "" })
})

requires(linux)("a full disk is an error", async (t) => {
  const full = fs.openSync("/dev/full", "w")
  const child = start(check, full)
  fs.closeSync(full)
  child.stdin?.end(pool)
  const { code, error } = await ended(child)
  t.is(error, "troupe: standard output cannot be written: no space is left on the device\n")
  t.is(code, 1)
})

test("without a command, the help goes to standard output with exit code 0", async (t) => {
  for (const args of [[], ["config"]]) {
    const { code, out, error } = await ended(start(args))
    t.is(error, "")
    t.regex(out, /^Usage: troupe /)
    t.is(code, 0)
  }
})

const all = (command: TroupeCommand): readonly TroupeCommand[] => [
  command,
  ...command.commands.flatMap((one) => all(one as TroupeCommand)),
]
const program = createTroupeProgram(() => undefined)

test("every help text fits 80 columns, and every command lists its exit codes", (t) => {
  for (const command of all(program)) {
    let output = ""
    command.configureOutput({ writeOut: (text) => void (output += text), getOutHelpWidth: () => 80 })
    command.outputHelp()
    for (const line of output.split("\n")) t.true(line.length <= 80, `${command.name()}: ${line}`)
    if (command.options.some(({ long }) => long === "--output")) t.regex(output, /Exit code: 0 /, command.name())
  }
})

/** In `lab` the flag is a number of nodes, and in `capture` a list of nodes. */
const twofold: readonly unknown[] = ["--nodes"]

test("a flag means the same in every command", (t) => {
  const meanings = new Map<string, string>()
  for (const { options } of all(program))
    for (const { long, short, flags } of options) {
      for (const name of [long, short]) {
        if (name === undefined || name === null || twofold.includes(name)) continue
        // `-f` takes one file or several, `--socket` one daemon or several.
        const meaning = flags.replace("...", "")
        t.is(meanings.get(name) ?? meaning, meaning, name)
        meanings.set(name, meaning)
      }
    }
})

test("completion offers commands, flags and choices", async (t) => {
  const offered = async (line: string) => (await listCompletions(program, line.split(" "))).join(" ")
  t.is(await offered("st"), "status")
  t.is(await offered("status "), "layer2 bgp")
  t.is(await offered("status -o "), "text wide json yaml")
  t.is(await offered("status --lab x b"), "bgp")
  t.is(await offered("config check --mo"), "--mode")
  t.is(await offered("config check --mode frr"), "frr frr-k8s")
  t.is(await offered("config check -f "), "", "files are the shell's")
  t.regex(await offered("status bgp --"), /--routes .*--kubeconfig|--kubeconfig .*--routes/)
})
