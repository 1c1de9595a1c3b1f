import fs from "node:fs"
import { fileURLToPath } from "node:url"
import { shell } from "../common/plain-text.ts"
import type { TestLab } from "./lab.ts"
import { getKubeconfigPath } from "./layout.ts"
import { isInUserNamespace } from "./privileges.ts"

/** Returns commands that the user can try in another terminal. */
export function listLabHints(lab: TestLab): readonly string[] {
  return [
    "Inspect the lab from another terminal:",
    `  export KUBECONFIG=${getKubeconfigPath(lab.layout)}`,
    "  kubectl get services,ipaddresspools -A",
    `  ${getTroupeCommand()} status`,
    ...(lab.network.kind === "real" ? listClientHints(lab) : []),
  ]
}

const listClientHints = ({ layout }: TestLab): readonly string[] => [
  "Send a request from the test lab's client:",
  ...(isInUserNamespace() ? [`  nsenter --target ${process.pid} --user --mount --preserve-credentials \\`] : []),
  `  ip netns exec ${layout.client.namespace} curl http://192.0.2.200/`,
]

const program = fileURLToPath(new URL("../bin/troupe.mjs", import.meta.url))

/** Returns `troupe` if the PATH resolves it to this program, and otherwise the full path, quoted for a shell. */
export function getTroupeCommand(path = process.env["PATH"] ?? ""): string {
  const quoted = shell`${program}`
  for (const directory of path.split(":")) {
    const file = `${directory}/troupe`
    // npm and npx add such folders only for the program that they start, so another terminal lacks them.
    if (directory !== "" && !directory.endsWith("/node_modules/.bin") && fs.existsSync(file))
      return fs.realpathSync(file) === program ? "troupe" : quoted
  }
  return quoted
}
