import { readFileSync } from "node:fs"
import type { SpeakerFlags } from "../flags/daemon.ts"
import type { WitnessStore } from "../../cluster/witness/messages.ts"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { UserError } from "../../common/user-error.ts"
import { parseRedisUrl } from "./address.ts"

/** The environment variable with the password of the witness, the Redis server that detects split brains. */
const redisPasswordEnvVariable = "TROUPE_WITNESS_PASSWORD"

/**
 * Sets up split-brain detection from the `--witness` flags. Returns undefined if they name no Redis server.
 * @throws {UserError} if a flag is invalid.
 */
export function openWitness(
  flags: Pick<SpeakerFlags, "text">,
  env: Readonly<Record<string, string | undefined>>,
): WitnessStore | undefined {
  const text = flags.text("witness")
  if (text === "") return undefined
  const prefix = flags.text("witness-prefix")
  const address = parseRedisUrl(text, { prefix })
  if (!address.ok) throw new UserError(address.error)
  // Read the password and CA files for each new Redis connection, because they may appear late or change.
  const open = async () => {
    // A trailing newline is not part of the password.
    const password =
      readFlagFile(flags, "witness-password-file")?.replace(/\r?\n$/, "") ??
      (env[redisPasswordEnvVariable] || undefined)
    const ca = readFlagFile(flags, "witness-ca-file")
    const withCredentials = parseRedisUrl(text, omitUndefined({ prefix, password, ca }))
    if (!withCredentials.ok) throw new Error(withCredentials.error)
    const { openRedisStore } = await import("./redis-store.ts")
    return openRedisStore(withCredentials.value)
  }
  return openLazily(address.value.displayUrl, open)
}

/** Returns a Redis client that connects on first use, and connects again after each failure. */
function openLazily(displayUrl: string, open: () => Promise<WitnessStore>): WitnessStore {
  let opened: Promise<WitnessStore> | undefined
  const close = () => {
    opened?.then(
      (store) => store.close(),
      () => undefined,
    )
    opened = undefined
  }
  return {
    displayUrl,
    async exchange(by, queries) {
      const current = (opened ??= open())
      try {
        return await (await current).exchange(by, queries)
      } catch (error) {
        if (opened === current) close()
        throw error
      }
    },
    close,
  }
}

/** Reads the file that a flag names. Returns undefined if the flag is empty. */
function readFlagFile(
  flags: Pick<SpeakerFlags, "text">,
  flag: "witness-password-file" | "witness-ca-file",
): string | undefined {
  const file = flags.text(flag)
  if (file === "") return undefined
  try {
    return readFileSync(file, "utf8")
  } catch (error) {
    throw new Error(`${flag}: cannot read ${file}: ${(error as NodeJS.ErrnoException).code}`, { cause: error })
  }
}
