import module from "node:module"
import { homedir } from "node:os"
import path from "node:path"
import { pathToFileURL } from "node:url"
import { main } from "./main.mjs"
import { becomeNode } from "./with-node.mjs"

// By default, V8 lets garbage grow to three times the live objects, and gives the young heap 128 MiB. That doubles a command's memory.
const heapFlags = ["--max-semi-space-size=16", "--heap-growing-percent=50"]

/** Returns true if the command ends before its heap matters, so that a second start of Node would be most of its time. */
const isBrief = (args) =>
  [undefined, "help", "completion", "__complete", "-V", "--version"].includes(args[0]) ||
  ["--help", "-h", "--client"].includes(args.at(-1))

/** Runs `troupe` with these arguments. */
export async function launch(args) {
  // The cache saves a checkout from stripping types at each start. It has one entry for each source file and version of Node.
  if (main.endsWith(".ts") && !process.env.NODE_V8_COVERAGE)
    process.env.NODE_COMPILE_CACHE ??= path.join(
      process.env.XDG_CACHE_HOME || path.join(homedir(), ".cache"),
      "troupe/compile",
    )
  if (!isBrief(args)) return becomeNode([...heapFlags, main, ...args])

  if (process.env.NODE_COMPILE_CACHE) module.enableCompileCache(process.env.NODE_COMPILE_CACHE)
  process.argv.splice(1, Infinity, main, ...args)
  await import(pathToFileURL(main).href)
}
