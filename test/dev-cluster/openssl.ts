// Certificates that `openssl` makes, also odd ones that our own issuer would never write.
import { execFileSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { isIP } from "node:net"

/** A certificate and its key, as files and as PEM text. */
export interface Issued {
  readonly certFile: string
  readonly keyFile: string
  readonly cert: string
  readonly key: string
}

interface IssueOptions {
  /** Default: the certificate signs itself. */
  readonly issuer?: Issued
  /** The names and IP addresses of a server. */
  readonly hosts?: readonly string[]
  /** Default: the name of the files. */
  readonly commonName?: string
  /** As for `openssl req -newkey`. Default: P-256. */
  readonly keyType?: string
  /** As for `openssl req -addext`. */
  readonly extensions?: readonly string[]
  /** Further arguments of `openssl req`. */
  readonly flags?: readonly string[]
}

/** Writes `NAME.crt` and `NAME.key` into the directory. */
export function issueCertificate(directory: string, name: string, options: IssueOptions = {}): Issued {
  const { issuer, hosts = [], commonName = name, keyType, extensions = [], flags = [] } = options
  const [certFile, keyFile] = [`${directory}/${name}.crt`, `${directory}/${name}.key`]
  const names = hosts.map((host) => `${isIP(host) === 0 ? "DNS" : "IP"}:${host}`).join(",")
  const args = [
    ["req", "-x509", "-config", "/dev/null", "-nodes", "-days", "365", "-subj", `/CN=${commonName}`],
    ["-out", certFile, "-keyout", keyFile, ...flags],
    keyType === undefined ? ["-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256"] : ["-newkey", keyType],
    issuer === undefined ? [] : ["-CA", issuer.certFile, "-CAkey", issuer.keyFile],
    names === "" ? [] : ["-addext", `subjectAltName=${names}`],
    extensions.flatMap((extension) => ["-addext", extension]),
  ]
  execFileSync("openssl", args.flat(), { stdio: "pipe" })
  return { certFile, keyFile, cert: readFileSync(certFile, "utf8"), key: readFileSync(keyFile, "utf8") }
}

/** Like `issueCertificate`, for a CA. */
export const createAuthority = (directory: string, name: string, options: IssueOptions = {}): Issued =>
  issueCertificate(directory, name, {
    ...options,
    extensions: ["basicConstraints=critical,CA:true", ...(options.extensions ?? [])],
  })
