import { once } from "node:events"
import fs from "node:fs/promises"
import { connect } from "node:net"

/**
 * Removes the Unix socket that a killed process left at `path`. Any other file, and a socket that is in use, is kept, so that
 * the caller's `listen` fails. Never throws.
 */
export async function removeStaleSocket(path: string): Promise<void> {
  try {
    if (!(await fs.lstat(path)).isSocket()) return
    const probe = connect(path)
    await once(probe, "connect")
    probe.destroy()
  } catch (error) {
    if ((error as NodeJS.ErrnoException).code === "ECONNREFUSED") await fs.unlink(path).catch(() => undefined)
  }
}
