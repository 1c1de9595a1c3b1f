import fs from "node:fs"
import { createSecureContext } from "node:tls"
import type { Log } from "../../common/log.ts"
import { SecretText } from "../../config/secret-text.ts"
import type { KeyPair } from "../../kubernetes/certificates/certificates.ts"
import { err, ok, type Result } from "../../common/result.ts"

/** Reads `tls.crt` and `tls.key`. The error names the file and never quotes its content. */
export function readCertificateFiles(directory: string): Result<KeyPair, string> {
  const texts: string[] = []
  for (const file of ["tls.crt", "tls.key"]) {
    try {
      texts.push(fs.readFileSync(`${directory}/${file}`, "utf8"))
    } catch (error) {
      const { code } = error as NodeJS.ErrnoException
      return err(
        `${directory}/${file} cannot be read: ${code === "ENOENT" ? "no such file or directory" : (code ?? "unknown error")}`,
      )
    }
  }
  const [cert = "", key = ""] = texts
  try {
    createSecureContext({ cert, key })
  } catch (error) {
    const reason = error instanceof Error ? error.message : "unknown error"
    return err(`${directory} has no valid certificate and key: ${reason}`)
  }
  return ok({ cert, key: new SecretText(key) })
}

export interface CertificateWatcher {
  readonly stop: () => Promise<void>
}

const everyMs = 10_000

/**
 * Calls `onChange` whenever the TLS certificate and key in `directory` differ from the last known pair. An invalid pair is logged
 * once and ignored. The files are polled every ten seconds, because file watches miss kubelet's symlink swaps.
 */
export function watchCertificateFiles(
  directory: string,
  known: KeyPair | undefined,
  onChange: (pair: KeyPair) => void,
  log: Log,
  intervalMs = everyMs,
): CertificateWatcher {
  let current = known
  let lastLoggedError = ""

  const poll = () => {
    const read = readCertificateFiles(directory)
    if (!read.ok) {
      if (read.error !== lastLoggedError) {
        const consequence =
          current === undefined
            ? "The HTTPS port stays closed until the certificate files are valid."
            : "The previous TLS certificate stays in use."
        log.warn(`${read.error}. ${consequence}`, { op: "certificates" })
      }
      lastLoggedError = read.error
      return
    }

    lastLoggedError = ""
    const pair = read.value
    if (current?.cert === pair.cert && current.key.equals(pair.key.reveal())) return
    current = pair
    onChange(pair)
  }

  const timer = setInterval(poll, intervalMs)
  timer.unref()
  if (known === undefined) poll()
  return { stop: async () => clearInterval(timer) }
}
