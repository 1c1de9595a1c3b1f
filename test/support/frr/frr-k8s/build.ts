import { spawnSync } from "node:child_process"
import { chmodSync, cpSync } from "node:fs"
import path from "node:path"
import {
  buildIfMain,
  getFastBuildFlags,
  findGoBinary,
  getGoEnvironment,
  defineGoPrograms,
} from "../../../dev-cluster/programs/go-build.ts"

/** Builds the frr-k8s version that MetalLB installs: its programs, its reloader, and its CRDs in `definitions`. */
export const frrK8sPrograms = defineGoPrograms({
  directory: import.meta.dirname,
  name: "frr-k8s",
  sources: ["go.mod", "go.sum"],
  flags: getFastBuildFlags(),
  packages: ["github.com/metallb/frr-k8s/cmd/frr-k8s-controller", "github.com/metallb/frr-k8s/cmd/status"],
  finish(directory) {
    const where = ["list", "-m", "-f", "{{.Dir}}", "github.com/metallb/frr-k8s"]
    const { stdout } = spawnSync(findGoBinary(), where, {
      cwd: import.meta.dirname,
      env: getGoEnvironment(),
      encoding: "utf8",
    })
    const copy = (from: string, to: string) =>
      cpSync(path.join(stdout.trim(), from), path.join(directory, to), { recursive: true })
    copy("config/crd/bases", "definitions")
    copy("cmd/reloader/frr-reloader.sh", "frr-reloader.sh")
    // Go modules do not preserve the executable bit.
    chmodSync(path.join(directory, "frr-reloader.sh"), 0o755)
  },
})

await buildIfMain(import.meta.url, "frr-k8s", frrK8sPrograms)
