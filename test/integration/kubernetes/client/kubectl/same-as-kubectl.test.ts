// Where kubectl connects, the command connects to the same cluster as the same user. `rows.ts` has the table.
import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { kubectlProgram, namespaces } from "../../../../support/prerequisites.ts"
import { requires } from "../../../../support/requires.ts"
import type { Outcome } from "./compare.ts"

const test = requires(namespaces, kubectlProgram, "openssl", "script", "/usr/sbin/nft")

/** The rows in which kubectl connects and Troupe does not, with the error that says so. docs/reference/limits.md has the certificates. */
const acceptedDifferences: Readonly<Record<string, RegExp>> = {
  "CA: 1024-bit key": /the CA of its certificate has a weak key\. Reissue it/,
  "certificate: 1024-bit key": /: its certificate has a weak key\. Reissue it/,
  "certificate: the subject of its CA": /reissue the certificate with another subject than its CA's$/,
  "certificate: nsCertType client": /its certificate is not meant for a server\. Reissue it/,
  "server: redirects": /redirects to https:\/\/api\.test:6443\. Put the final URL/,
  // kubectl tries http://localhost:8080, where no API server has listened since Kubernetes 1.20.
  "files: none": /^No kubeconfig found/,
}

test("the command connects as kubectl does, or says why not", async (t) => {
  t.timeout(300_000)
  const script = fileURLToPath(new URL("compare.ts", import.meta.url))
  const { stdout } = await promisify(execFile)("unshare", ["--net", "--mount", process.execPath, script])
  const outcomes = JSON.parse(stdout) as readonly Outcome[]
  const faults = outcomes.flatMap((outcome) => findFaults(outcome).map((fault) => `${outcome.name}: ${fault}`))
  t.deepEqual(faults, [])
  const differing = outcomes.filter(({ troupe, expected }) => troupe !== expected).map(({ name }) => name)
  t.deepEqual(differing.sort(), Object.keys(acceptedDifferences).sort())
})

function findFaults({ name, expected, kubectl, troupe, forward, message, pluginRuns }: Outcome): readonly string[] {
  const accepted = acceptedDifferences[name]
  const isExplained = (accepted ?? /\w/).test(message) && !/secret|Node\.js/.test(message)
  return [
    kubectl !== undefined && kubectl !== expected && `kubectl gives "${kubectl}"`,
    troupe !== (accepted ? "fails" : expected) && `Troupe gives "${troupe}" (${message})`,
    forward !== undefined && forward !== troupe.replace(/ in \w+$/, "") && `the port-forward gives "${forward}"`,
    troupe === "fails" && !isExplained && `the error is "${message}"`,
    pluginRuns > 1 && `the plugin ran ${pluginRuns} times`,
  ].filter((fault) => fault !== false)
}
