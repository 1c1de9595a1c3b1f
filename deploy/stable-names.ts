import { readFileSync } from "node:fs"
import { parse } from "yaml"

/** By section and name, what must not change: a type, labels or a number. */
export type NameList = Readonly<
  Record<
    "metrics" | "values" | "fields" | "annotations" | "alerts" | "taints" | "exitCodes",
    Readonly<Record<string, string>>
  >
>

export const stableNames = parse(readFileSync(new URL("stable-names.yaml", import.meta.url), "utf8")) as NameList

/** Returns the description of a name for the reference. As in Kubernetes, it begins with [ALPHA] unless the name is stable. */
export const markAlpha = (section: keyof NameList, name: string, description: string): string =>
  name in stableNames[section] ? description : `[ALPHA] ${description}`

/** Explains the mark on a page of the reference. */
export const alphaNotice = (noun: string): string =>
  `A ${noun} with the mark [ALPHA] may change or go in any release. The others are\n[stable](../../README.md#stable-and-experimental).`
