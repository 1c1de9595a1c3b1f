import { spawnSync } from "node:child_process"
import { readFileSync } from "node:fs"
import { fileURLToPath } from "node:url"
import test from "ava"
import { generateFiles } from "../../../deploy/generated.ts"
import { asArray, getObjectAt, asString } from "../../../common/json.ts"
import pkg from "../../../package.json" with { type: "json" }
import { requires } from "../../support/requires.ts"
import { type Manifest, manifestsIn, nameOf } from "./manifests.ts"
import { release } from "../../../common/release.ts"

const deploy = new URL("../../../deploy/", import.meta.url)

test("generated files are up to date (`npm run generate`)", (t) => {
  for (const [file, text] of generateFiles()) t.is(readFileSync(new URL(file, deploy), "utf8"), text, file)
})

const built = spawnSync("kubectl", ["kustomize", fileURLToPath(deploy)], { encoding: "utf8" })
const withKubectl = requires("kubectl")
const objects = (): readonly Manifest[] => manifestsIn(built.stdout)

withKubectl("the kustomize base holds every manifest, and the image of this version", (t) => {
  t.is(built.status, 0, built.stderr)
  const files = [...generateFiles().keys()].filter((file) => file.startsWith("crds/"))
  const ours = [
    "namespace",
    "rbac",
    "connection-draining",
    "user-roles",
    "exclude-interfaces",
    "webhooks",
    "controller",
    "speaker",
  ]
  const written = [...files, ...ours.map((name) => `${name}.yaml`)].flatMap((file) =>
    manifestsIn(readFileSync(new URL(file, deploy), "utf8")),
  )
  t.deepEqual(objects().map(nameOf).sort(), written.map(nameOf).sort())
  const images = objects().flatMap((object) =>
    asArray(getObjectAt(object, "spec", "template", "spec")["containers"]).map((container) =>
      asString(getObjectAt(container)["image"]),
    ),
  )
  t.deepEqual(images, [`${release.image}:${pkg.version}`, `${release.image}:${pkg.version}`])
})

withKubectl("names and selectors are those of MetalLB's manifests, which cannot change", (t) => {
  const selectors = objects()
    .filter(({ apiVersion }) => apiVersion === "apps/v1")
    .map((object) => [nameOf(object), getObjectAt(object, "spec", "selector")["matchLabels"]])
  t.deepEqual(selectors, [
    ["Deployment metallb-system/controller", { app: "metallb", component: "controller" }],
    ["DaemonSet metallb-system/speaker", { app: "metallb", component: "speaker" }],
  ])
})
