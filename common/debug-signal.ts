// On SIGUSR1, Node opens a debugger on the loopback address, which runs the code of any local user. For a speaker, that is the
// node's loopback address, and any process with the speaker's user ID can send the signal.

/** The flag for each Node process that we start. Unlike `ignoreDebugSignal`, it works from the first moment. */
export const noDebugSignalFlag = "--disable-sigusr1"

/** Protects a process that somebody has started without `noDebugSignalFlag`. Node's `--inspect` still works. */
export function ignoreDebugSignal(): void {
  if (process.platform === "win32") return
  process.on("SIGUSR1", () => undefined)

  // The signal may have come while the code was loading.
  const flags = [...process.execArgv, process.env["NODE_OPTIONS"]].join(" ")
  if (flags.includes(noDebugSignalFlag) || flags.includes("--inspect") || !process.features.inspector) return
  const inspector = process.getBuiltinModule("node:inspector")
  const close = () => inspector.url() !== undefined && inspector.close()
  close()
  // Node acts on that signal a second time, when its event loop next polls.
  setTimeout(() => setImmediate(close)).unref()
}
