import { type ChildProcess, spawn } from "node:child_process"
import { once } from "node:events"
import path from "node:path"
import { text } from "node:stream/consumers"
import { fileURLToPath } from "node:url"
import { SecretText } from "../../config/secret-text.ts"
import type { Certificates, KeyPair } from "./certificates.ts"
import { noDebugSignalFlag } from "../../common/debug-signal.ts"

/** A certificate and its private key as PEM text, for exchange with the child process that issues certificates. */
export interface PemKeyPair {
  readonly cert: string
  readonly key: string
}

export type CertificateRequest =
  | { readonly kind: "ca-and-server"; readonly dnsName: string; readonly nowMs: number }
  | { readonly kind: "server"; readonly ca: PemKeyPair; readonly dnsName: string; readonly nowMs: number }
  | { readonly kind: "self-signed"; readonly nowMs: number }

export interface IssuedCertificates {
  readonly ca?: PemKeyPair
  readonly server: PemKeyPair
}

/**
 * Issues a CA and a server certificate for `dnsName` in a child process.
 * @throws {Error} if that process fails.
 */
export async function spawnIssueCertificates(dnsName: string, nowMs: number): Promise<Certificates> {
  const { ca, server } = await runIssuer({ kind: "ca-and-server", dnsName, nowMs })
  if (ca === undefined)
    throw new Error("the subprocess that generates the webhook certificates returned no CA certificate")
  return { ca: toKeyPair(ca), server: toKeyPair(server) }
}

/**
 * Issues a server certificate from an existing CA in a child process.
 * @throws {Error} if that process fails.
 */
export async function spawnIssueServer(ca: KeyPair, dnsName: string, nowMs: number): Promise<KeyPair> {
  const plain = { cert: ca.cert, key: ca.key.reveal() }
  return toKeyPair((await runIssuer({ kind: "server", ca: plain, dnsName, nowMs })).server)
}

/**
 * Issues a self-signed certificate in a child process.
 * @throws {Error} if that process fails.
 */
export async function spawnIssueSelfSigned(nowMs: number): Promise<KeyPair> {
  return toKeyPair((await runIssuer({ kind: "self-signed", nowMs })).server)
}

const toKeyPair = ({ cert, key }: PemKeyPair): KeyPair => ({ cert, key: new SecretText(key) })

/** As generous as the startup probe. On a slow node with a CPU limit, a second try would be no faster. */
const timeoutMs = 300_000
/**
 * The path of the script that issues certificates in a child process. Its extension is `.ts` in the source tree, and `.mjs` in
 * the container image.
 */
const program = fileURLToPath(new URL(`./issue-process${path.extname(import.meta.url)}`, import.meta.url))

/**
 * Issues certificates in a child process. The X.509 library is rarely needed, and loading it into this process would block for
 * 0.25 s and use 45 MB permanently.
 */
async function runIssuer(request: CertificateRequest): Promise<IssuedCertificates> {
  const output = await readOutput(JSON.stringify(request)).catch(({ message }: Error) => {
    throw new Error(`the child process that issues certificates failed (${message})`)
  })
  return JSON.parse(output) as IssuedCertificates
}

async function readOutput(input: string): Promise<string> {
  const child: ChildProcess = spawn(process.execPath, [noDebugSignalFlag, program], {
    stdio: ["pipe", "pipe", "ignore"],
    timeout: timeoutMs,
  })
  // Pass the request on standard input, because it can contain a key. All local users can see command-line arguments.
  // A child that could not start may lack its pipes.
  child.stdin?.on("error", () => undefined).end(input)
  const [, output] = await Promise.all([once(child, "close"), child.stdout && text(child.stdout)])
  if (child.exitCode !== 0) throw new Error(child.signalCode ?? `exit code ${child.exitCode}`)
  return output ?? ""
}
