import { execFile } from "node:child_process"
import { cpSync, mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import path from "node:path"
import { fileURLToPath } from "node:url"
import { stringify } from "yaml"
import { kubernetesVersion, getProgramPath } from "../../dev-cluster/programs/build.ts"
import { helmProgram, unmet } from "../../support/prerequisites.ts"
import { type Manifest, manifestsIn } from "./manifests.ts"

export const chart = fileURLToPath(new URL("../../../deploy/chart", import.meta.url))

const helm = process.env["HELM"] || (unmet(helmProgram) === undefined ? await getProgramPath("helm") : "helm")

/** Helm's output or its error message. */
export interface Answer {
  readonly ok: boolean
  readonly text: string
}

export interface Request {
  readonly values?: object
  readonly release?: string
  readonly namespace?: string
  readonly chart?: string
  /** The API versions that the cluster knows, as Argo CD passes them. */
  readonly apiVersions?: readonly string[]
  readonly options?: readonly string[]
}

/** Runs `helm template` without a cluster. */
export function template({ values = {}, release = "metallb", namespace = "metallb-system", ...rest }: Request = {}) {
  return run(values, (file) => [
    "template",
    release,
    rest.chart ?? chart,
    `--namespace=${namespace}`,
    `--kube-version=${kubernetesVersion}`,
    ...(rest.apiVersions ?? []).map((version) => `--api-versions=${version}`),
    `--values=${file}`,
    ...(rest.options ?? []),
  ])
}

/** Returns the notes that `helm install` prints for the cluster at `server`, without changing the cluster. */
export async function notes(server: string, values: object = {}): Promise<Answer> {
  const answer = await run(values, (file) => [
    "install",
    "metallb",
    chart,
    "--namespace=metallb-system",
    `--kube-apiserver=${server}`,
    "--dry-run=server",
    `--values=${file}`,
  ])
  return { ...answer, text: answer.ok ? (answer.text.split("\nNOTES:\n").at(-1) ?? "") : answer.text }
}

/** Copies the chart with additional files, and returns the directory. */
export function chartWith(files: Readonly<Record<string, string>>): string {
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-chart-copy-"))
  cpSync(chart, directory, { recursive: true })
  for (const [name, text] of Object.entries(files)) writeFileSync(path.join(directory, name), text)
  return directory
}

/** Throws Helm's error. */
export async function render(request?: Request): Promise<Manifest[]> {
  const answer = await template(request)
  if (!answer.ok) throw new Error(answer.text)
  return manifestsIn(answer.text)
}

async function run(values: object, argumentsFor: (file: string) => string[]): Promise<Answer> {
  const directory = mkdtempSync(path.join(tmpdir(), "troupe-chart-"))
  const file = path.join(directory, "values.yaml")
  writeFileSync(file, stringify(values))
  try {
    return await new Promise((resolve) => {
      execFile(helm, argumentsFor(file), { maxBuffer: 2 ** 26 }, (error, stdout, stderr) => {
        resolve(error ? { ok: false, text: stderr.trim() } : { ok: true, text: stdout })
      })
    })
  } finally {
    rmSync(directory, { recursive: true })
  }
}
