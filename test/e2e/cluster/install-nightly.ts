// Compares the Dockerfile's image with that of a release, follows the README's installation with it, and then the guide's
// uninstall. Needs buildah and debootstrap. To try an image from `docker save` instead, pass its archive.
import assert from "node:assert/strict"
import fs from "node:fs"
import os from "node:os"
import path from "node:path"
import { type DevCluster, startCluster } from "../../dev-cluster/cluster.ts"
import { getHostPlatform } from "../../dev-cluster/images.ts"
import { getProgramPath } from "../../dev-cluster/programs/build.ts"
import { buildDemoDeployment } from "../../dev-cluster/troupe.ts"
import { buildImage, getImageName } from "../../../deploy/image/image.ts"
import { runProgram } from "../../../lab/run.ts"
import { pollUntil } from "../../../lab/wait.ts"
import { readBlocks } from "../../support/docs.ts"
import { compareImages } from "../image/compare.ts"
import { buildDockerfile } from "../image/dockerfile.ts"
import { release } from "../../../common/release.ts"

const directory = fs.mkdtempSync(path.join(os.tmpdir(), "troupe-install-"))
process.on("exit", () => fs.rmSync(directory, { recursive: true }))

function findCommand(page: string, start: string): string {
  const lines = readBlocks(page).flatMap(({ text }) => text.replaceAll("\\\n", "").split("\n"))
  const line = lines.find((one) => one.startsWith(start)) ?? assert.fail(`${page} has no command "${start}"`)
  return line.replace(/ +#.*/, "")
}

async function checkInstall(cluster: DevCluster): Promise<void> {
  const variables = [
    `KUBECONFIG=${cluster.kubeconfig}`,
    `PATH=${directory}/bin:${path.dirname(await getProgramPath("helm"))}:${process.env["PATH"]}`,
    `npm_config_prefix=${directory}`,
  ]
  async function shell(line: string): Promise<string> {
    const { code, out, error } = await runProgram("env", [...variables, "sh", "-ec", line], { timeoutMs: 360_000 })
    console.log(`$ ${line}\n${out}`)
    assert.equal(code, 0, error)
    return out
  }
  const readAddress = () => cluster.kubectl(["get", "service", "hello", "--output=jsonpath={..ingress[0].ip}"])
  async function isReachable(address: string): Promise<boolean> {
    const { namespace } = cluster.layout.client
    await runProgram("ip", ["-n", namespace, "neighbor", "flush", "all"])
    return (await runProgram("ip", ["netns", "exec", namespace, "curl", "-sf", "--max-time", "3", address])).code === 0
  }

  const install = findCommand("../README.md", "helm install")
  await shell(install)
  await cluster.apply([buildDemoDeployment(1)])
  await shell("kubectl expose deployment hello --type=LoadBalancer --port=80")
  const address = await pollUntil("waiting for an address", 60_000, async () => (await readAddress()) || false, 500)
  await pollUntil("waiting for an answer", 60_000, () => isReachable(address), 500)
  await shell("kubectl -n metallb-system exec daemonset/metallb-speaker -- troupe version --client")
  await shell("npm link && troupe status --wait")

  await shell(findCommand("guides/install.md", "helm uninstall"))
  const listPods = () => cluster.kubectl(["--namespace=metallb-system", "get", "pods", "--output=name"])
  await pollUntil("waiting for the Pods to end", 120_000, async () => (await listPods()) === "", 1_000)
  await shell("kubectl get services,ipaddresspools --all-namespaces")
  assert.equal(await isReachable(address), false, "the Service answers without a speaker")

  await shell(install)
  await pollUntil("waiting for an answer after the second install", 120_000, () => isReachable(address), 500)
}

const [givenImage] = process.argv.slice(2)
const image = givenImage ?? `${directory}/image.tar`
// With a release, the README builds no image.
const build = release.repository
  ? `docker build --tag ${getImageName()} .`
  : findCommand("../README.md", "docker build")
if (givenImage === undefined) buildDockerfile(build, image)
const platform = getHostPlatform()
compareImages(platform.architecture, (await buildImage(`${directory}/released.tar`, [platform])).file, image)
const cluster = await startCluster({ name: `install${process.pid}`, nodes: 2, image, onProgress: console.log })
try {
  await checkInstall(cluster)
} finally {
  await cluster.stop()
}
