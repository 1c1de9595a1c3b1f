import { isIP } from "node:net"
import { omitUndefined } from "../../common/omit-undefined.ts"
import { err, ok, type Result } from "../../common/result.ts"

/** The address and credentials of the witness: a Redis server in which speakers record the addresses they announce. */
export interface WitnessAddress {
  /** The URL without credentials, for display. */
  readonly displayUrl: string
  /** Prefix of all keys, so that several clusters can share one Redis. */
  readonly prefix: string
  readonly host?: string
  readonly port?: number
  /** Path of a Unix socket. */
  readonly path?: string
  readonly db?: number
  readonly tls?: { readonly servername?: string; readonly ca?: string }
  readonly username?: string
  readonly password?: string
}

const example = "redis://HOST[:PORT][/DB], rediss://HOST[:PORT][/DB] or unix:///PATH"

/**
 * Parses `redis://[USER[:PASSWORD]@]HOST[:PORT][/DB]`, `rediss://…` or `unix:///PATH`. The `password` option overrides
 * the URL's. The error never quotes the URL.
 */
export function parseRedisUrl(
  text: string,
  { prefix, password, ca }: { readonly prefix: string; readonly password?: string; readonly ca?: string },
): Result<WitnessAddress, string> {
  if (!/^[!-~]{0,64}$/.test(prefix))
    return err("--witness-prefix must be at most 64 printable characters without spaces")
  if (!URL.canParse(text)) return err(`--witness must be ${example}`)

  const url = new URL(text)
  const secret = password ?? decodeCredential(url.password)
  const login = omitUndefined({
    username: url.username !== "" ? (decodeCredential(url.username) ?? "") : undefined,
    password: secret,
  })

  if (url.protocol === "unix:") {
    if (url.host !== "" || url.pathname.length < 2) return err(`--witness must be ${example}`)
    return ok({ displayUrl: `unix://${url.pathname}`, prefix, path: url.pathname, ...login })
  }

  if (url.protocol !== "redis:" && url.protocol !== "rediss:") return err(`--witness must be ${example}`)
  const db = /^\/?(\d{0,3})$/.exec(url.pathname)?.[1]
  if (url.hostname === "" || db === undefined || url.search !== "" || url.hash !== "")
    return err(`--witness must be ${example}`)

  const host = url.hostname.replace(/^\[(.*)\]$/, "$1")
  const port = url.port === "" ? 6379 : Number(url.port)
  return ok(
    omitUndefined({
      displayUrl: `${url.protocol}//${url.hostname}:${port}${db === "" ? "" : `/${db}`}`,
      prefix,
      host,
      port,
      db: db !== "" ? Number(db) : undefined,
      // TLS allows no IP address as the server's name.
      tls:
        url.protocol === "rediss:" ? omitUndefined({ servername: isIP(host) === 0 ? host : undefined, ca }) : undefined,
      ...login,
    }),
  )
}

function decodeCredential(text: string): string | undefined {
  if (text === "") return undefined
  try {
    return decodeURIComponent(text)
  } catch {
    return text
  }
}
