import fs from "node:fs"
import { fileURLToPath } from "node:url"
import type { Lab } from "./lab.ts"
import { kubeconfigPath } from "./layout.ts"
import { isInUserNamespace } from "./privileges.ts"

/** How to look around, for the help on the screen and for a terminal that is none. */
export function hints(lab: Lab): readonly string[] {
  return [
    "look around, in another terminal:",
    `  export KUBECONFIG=${kubeconfigPath(lab.layout)}`,
    "  kubectl get services,ipaddresspools -A",
    `  ${ownCommand()} status`,
    ...(lab.network.kind === "real" ? clientHints(lab) : []),
  ]
}

const clientHints = ({ layout }: Lab): readonly string[] => [
  "be the client:",
  ...(isInUserNamespace() ? [`  nsenter --target ${process.pid} --user --mount --preserve-credentials \\`] : []),
  `  ip netns exec ${layout.client.namespace} curl http://192.0.2.200/`,
]

const program = fileURLToPath(new URL("../bin/troupe.mjs", import.meta.url))

/** How to start this program from any directory: by its name where that leads to it, else by its path. */
export function ownCommand(path = process.env["PATH"] ?? ""): string {
  for (const directory of path.split(":")) {
    const file = `${directory}/troupe`
    if (directory !== "" && fs.existsSync(file)) return fs.realpathSync(file) === program ? "troupe" : program
  }
  return program
}
