// A real API server with the objects of a large cluster, and stand-ins for its daemons. The command takes both for a lab.
import fs from "node:fs"
import path from "node:path"
import { getApiSocketPath, getLabDirectory } from "../../../command/admin/connect/local-labs.ts"
import type { LabObject } from "../../../lab/kube.ts"
import { startBenchCluster } from "../scale/cluster.ts"
import { startStandIns } from "./speakers.ts"

const labName = "bench"

export async function startLargeCluster(objects: readonly LabObject[]) {
  const cluster = await startBenchCluster()
  await cluster.store(objects)

  const directory = getLabDirectory(labName)
  const kubeconfig = `${directory}/kubeconfig`
  fs.mkdirSync(directory)
  const config = fs.readFileSync(cluster.kubeconfig, "utf8")
  fs.writeFileSync(kubeconfig, config.replaceAll('"test"', '"lab"'))
  fs.symlinkSync(path.resolve(cluster.kubeconfig, "../certificates"), `${directory}/certificates`)
  fs.writeFileSync(getApiSocketPath({ directory }), "")
  const stopStandIns = await startStandIns(objects, directory)

  return {
    kubeconfig,
    async stop(): Promise<void> {
      stopStandIns()
      fs.rmSync(directory, { recursive: true })
      await cluster.stop()
    },
  }
}
