import { existsSync, readFileSync, symlinkSync } from "node:fs"
import path from "node:path"
import { UserError } from "../../../common/user-error.ts"
import { buildIfMain, getFastBuildFlags, defineGoPrograms, type GoModule } from "./go-build.ts"

/** The Kubernetes binaries to build from source. To build ahead of time, run this file with `node`. */

const kubernetes = ["kube-apiserver", "kube-controller-manager", "kube-scheduler", "kube-proxy", "kubelet"] as const
export type ProgramName = (typeof kubernetes)[number] | "kubectl" | "helm" | "pause"

const modules = readFileSync(path.join(import.meta.dirname, "go.mod"), "utf8")
const readModuleVersion = (module: string): string => new RegExp(`^\\s*${module} (v\\S+)`, "m").exec(modules)?.[1] ?? ""
/** The Kubernetes version in go.mod, such as `v1.37.2`. */
export const kubernetesVersion = readModuleVersion("k8s.io/kubernetes")
const minor = kubernetesVersion.split(".")[1] ?? ""

// Version variables to set with Go linker flags, as the upstream Kubernetes and Helm builds do. `helm template` renders charts
// for the Kubernetes version that is set here.
const stamped = {
  "k8s.io/component-base/version.gitVersion": kubernetesVersion,
  "k8s.io/component-base/version.gitMajor": "1",
  "k8s.io/component-base/version.gitMinor": minor,
  "helm.sh/helm/v3/internal/version.version": readModuleVersion("helm.sh/helm/v3"),
  "helm.sh/helm/v3/pkg/chartutil.k8sVersionMajor": "1",
  "helm.sh/helm/v3/pkg/chartutil.k8sVersionMinor": minor,
  "helm.sh/helm/v3/pkg/lint/rules.k8sVersionMajor": "1",
  "helm.sh/helm/v3/pkg/lint/rules.k8sVersionMinor": minor,
}

/** A folder with the programs of Kubernetes and Helm. Only `pause` is built then. */
const givenDirectory = process.env["TROUPE_TEST_KUBERNETES"]

const pause = {
  directory: import.meta.dirname,
  name: "pause",
  sources: ["go.mod", "go.sum", "pause/main.go"],
  flags: getFastBuildFlags(),
  packages: ["./pause"],
}
const all: GoModule = {
  directory: import.meta.dirname,
  name: `kubernetes-${kubernetesVersion}`,
  sources: ["go.mod", "go.sum", "main.go", "pause/main.go"],
  flags: getFastBuildFlags(Object.entries(stamped).map(([name, value]) => `-X ${name}=${value}`)),
  // These packages build the binaries `cluster`, `pause`, `kubectl` and `helm`.
  packages: [".", "./pause", "k8s.io/kubernetes/cmd/kubectl", "helm.sh/helm/v3/cmd/helm"],
  finish(directory) {
    for (const name of kubernetes) symlinkSync("cluster", path.join(directory, name))
  },
}
export const kubernetesPrograms = defineGoPrograms(givenDirectory ? pause : all)

/** Returns what this machine lacks to build the binaries, or undefined if they are cached or can be built. */
export const findMissingPrerequisite = kubernetesPrograms.findMissingPrerequisite
/** Returns true if the Kubernetes binaries are in the build cache. */
export const areProgramsBuilt = kubernetesPrograms.isBuilt
/** Returns the path of a binary, and builds all binaries first if they are not cached. */
export async function getProgramPath(name: ProgramName): Promise<string> {
  if (!givenDirectory || name === "pause") return path.join(await kubernetesPrograms.directory(), name)
  const file = path.resolve(givenDirectory, name)
  if (!existsSync(file)) throw new UserError(`TROUPE_TEST_KUBERNETES names a folder without ${name}: ${givenDirectory}`)
  return file
}

await buildIfMain(import.meta.url, "Kubernetes", kubernetesPrograms)
