import fs from "node:fs"
import { parse } from "yaml"
import { compileInterfacePattern } from "../actors/layer2/selection.ts"
import type { SwimSettings } from "../cluster/swim/settings.ts"
import { UserError } from "../common/user-error.ts"
import { memberlistFile, parseMemberlistSettings } from "./memberlist-file.ts"

const excludedInterfacesFile = "/etc/metallb/excludel2.yaml"

/**
 * Reads MetalLB's list of interfaces to exclude from layer 2, as one regular expression. Returns undefined if there is
 * none.
 * @throws {UserError} if the file is invalid.
 */
export function readExcludedInterfaces(file = excludedInterfacesFile): string | undefined {
  const text = readIfExists(file)
  if (text === undefined) return undefined
  const createError = (reason: string) =>
    new UserError(`failed to parse announcedInterfacesToExclude from configMap: ${file}: ${reason}`)
  let list: unknown
  try {
    list =
      (parse(text.toString("utf8")) as { announcedInterfacesToExclude?: unknown } | null)
        ?.announcedInterfacesToExclude ?? []
  } catch {
    throw createError("the file is not valid YAML")
  }
  if (!Array.isArray(list) || !list.every((pattern) => typeof pattern === "string"))
    throw createError("the value must be a list of strings")
  const pattern = list.length === 0 ? undefined : list.map((pattern) => `(${pattern})`).join("|")
  const compiled = compileInterfacePattern("excludeInterfaces", pattern)
  if (!compiled.ok) throw createError(compiled.error.message)
  return pattern
}

/**
 * Reads MetalLB's memberlist file, which overrides `--ml-wan-config`. Returns undefined if it is missing.
 * @throws {UserError} if the file is invalid.
 */
export function readMemberlistSettings(file = memberlistFile): SwimSettings | undefined {
  const text = readIfExists(file)
  if (text === undefined) return undefined
  const settings = parseMemberlistSettings(text.toString("utf8"))
  if (!settings.ok) throw new UserError(`failed to load memberlist config: ${file}: ${settings.error}`)
  return settings.value
}

function readIfExists(file: string): Buffer | undefined {
  try {
    return fs.readFileSync(file)
  } catch (error) {
    const { code } = error as NodeJS.ErrnoException
    if (code === "ENOENT" || code === "ENOTDIR") return undefined
    throw new UserError(`cannot read ${file}: ${code}`)
  }
}
