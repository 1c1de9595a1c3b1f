import { execFile } from "node:child_process"
import fs from "node:fs"
import path from "node:path"
import { shell, truncateText } from "../../../common/plain-text.ts"
import { UserError } from "../../../common/user-error.ts"

export const kustomizationNames: readonly string[] = ["kustomization.yaml", "kustomization.yml", "Kustomization"]

/** Each option lets a build run programs or read other folders, so only the user may set it. */
const options = [
  { option: "--enable-helm", inError: /--enable-helm/, inFile: /^helmCharts:/m },
  {
    option: "--load-restrictor LoadRestrictionsNone",
    inError: /is not in or below/,
    inFile: /^[^#\n]*\.\.\/\S+\.(?:ya?ml|json|env)\b/m,
  },
  { option: "--enable-alpha-plugins --enable-exec", inError: /external plugins disabled/ },
]

/** Returns the advice for a folder that `-k` cannot build, judged by its kustomization's text and by kustomize's error. */
export function adviseOnBuild(folder: string, kustomization: string, error = ""): string | undefined {
  const needed = options.filter(({ inError, inFile }) => inError.test(error) || inFile?.test(kustomization))
  const command = shell`kubectl kustomize ${needed.flatMap(({ option }) => option.split(" "))} ${folder}`
  return needed.length > 0 ? `Build the folder yourself, and pass the output with -f -: ${command}` : undefined
}

/** Returns kustomize's error without its warnings, and without the manifests that it quotes, which may hold secrets. */
function describeFailure(output: string): string {
  const error = output
    .replaceAll(/^#.*\n/gm, "")
    .replaceAll(/`\n[^]*\n`/g, "`…`")
    .trim()
  const [first = "", ...rest] = error.split("\n")
  const quote = /\[patch: |\[(?:apiVersion|kind): /.exec(first)
  if (quote) return `${first.slice(0, quote.index)}…`
  const isSecret = /secret|password|token|\bdata\b/i.test(rest.join())
  return isSecret ? `${first}\nThe rest may quote a secret. Run the command to see it.` : error || "Run it to see why."
}

function readKustomization(folder: string): string {
  const file = kustomizationNames.map((name) => path.join(folder, name)).find((one) => fs.existsSync(one))
  try {
    return file === undefined ? "" : fs.readFileSync(file, "utf8")
  } catch {
    return ""
  }
}

/**
 * Runs `kubectl kustomize`. Returns undefined if the output is longer than `maxBuffer`.
 * @throws {UserError} if the build fails.
 */
export const buildKustomization = (folder: string, maxBuffer: number): Promise<Buffer | undefined> =>
  new Promise((resolve, reject) =>
    execFile("kubectl", ["kustomize", "--", folder], { encoding: "buffer", maxBuffer }, (error, output, errors) => {
      if (error === null) return resolve(output)
      if (error.code === "ERR_CHILD_PROCESS_STDIO_MAXBUFFER") return resolve(undefined)
      if (error.code === "ENOENT")
        return reject(new UserError("The option -k needs kubectl, which is not on the PATH."))
      const failure = `${shell`kubectl kustomize ${folder}`} has failed. ${truncateText(describeFailure(String(errors)), 4_000)}`
      const advice = adviseOnBuild(folder, readKustomization(folder), String(errors))
      reject(new UserError(advice === undefined ? failure : `${failure}\n${advice}`))
    }),
  )
