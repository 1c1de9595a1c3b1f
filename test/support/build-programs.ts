// A stage of `npm run test:all`: builds the Go programs that are not in the cache yet.
// The optional argument is a folder, which gets a link to kubectl.
import fs from "node:fs"
import { getProgramPath, kubernetesPrograms } from "../dev-cluster/programs/build.ts"
import { frrK8sPrograms } from "./frr/frr-k8s/build.ts"
import { memberlistPrograms } from "./gossip/build.ts"

const builds = { "Kubernetes and Helm": kubernetesPrograms, "frr-k8s": frrK8sPrograms, memberlist: memberlistPrograms }

for (const [name, programs] of Object.entries(builds)) {
  const reason = programs.findMissingPrerequisite()
  if (reason !== undefined) {
    console.log(`Cannot build ${name} (${reason}). The tests that depend on it will be skipped.`)
    continue
  }
  if (!programs.isBuilt()) console.log(`Building ${name}. This is done once and can take ten minutes on two cores.`)
  let minutes = 0
  const progress = setInterval(() => console.log(`Still building ${name} after ${++minutes} min.`), 60_000)
  console.log(`${name}: ${await programs.directory()}`)
  clearInterval(progress)
}

const [directory] = process.argv.slice(2)
if (directory !== undefined && kubernetesPrograms.isBuilt())
  fs.symlinkSync(await getProgramPath("kubectl"), `${directory}/kubectl`)
