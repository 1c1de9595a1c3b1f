// The MetalLB that the nightly stages install. test/README.md explains the variables.
import assert from "node:assert/strict"
import fs from "node:fs"
import path from "node:path"
import { hasTrait } from "../../../command/admin/metallb/versions.ts"
import { withOwnFrr } from "./metallb-images.ts"

const { TROUPE_TEST_METALLB: speaker, TROUPE_TEST_METALLB_SOURCE: source, TROUPE_TEST_METALLB_CHART } = process.env
assert(speaker && source, "Set TROUPE_TEST_METALLB and TROUPE_TEST_METALLB_SOURCE (test/README.md).")
const [, version = ""] =
  /^appVersion: (\S+)/m.exec(fs.readFileSync(`${source}/charts/metallb/Chart.yaml`, "utf8")) ?? []

export const metallb = {
  source,
  version,
  programs: path.dirname(speaker),
  chart: TROUPE_TEST_METALLB_CHART ?? `${source}/charts/metallb`,
  /** True before 0.16. Such a version is installed from its chart, under names that are not the defaults. */
  isOld: hasTrait({ version }, "servesPlainMetrics"),
}

export const readManifest = (backend: string): string =>
  withOwnFrr(fs.readFileSync(`${source}/config/manifests/metallb-${backend}.yaml`, "utf8"))

export const [releaseName, namespace] = metallb.isOld ? ["lb", "networking"] : ["metallb", "metallb-system"]

/** Moves the lab's objects into that namespace, and gives their annotations the prefix that an old version reads. */
export const adapt = (objects: readonly object[]): readonly object[] =>
  metallb.isOld
    ? (JSON.parse(
        JSON.stringify(objects)
          .replaceAll('"metallb-system"', `"${namespace}"`)
          .replaceAll("metallb.io/address-pool", "metallb.universe.tf/address-pool"),
      ) as object[])
    : objects
