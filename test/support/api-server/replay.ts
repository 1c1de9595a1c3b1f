import { isDeepStrictEqual } from "node:util"

/** A recorded exchange between a client and a real kube-apiserver. */
export interface Exchange {
  readonly command: string
  readonly request: {
    readonly method: string
    readonly path: string
    readonly accept?: string
    readonly contentType?: string
    readonly body?: unknown
  }
  readonly response: {
    readonly status: number
    readonly contentType?: string
    readonly closedByClient?: boolean
    readonly headers?: Readonly<Record<string, string>>
    readonly body: unknown
  }
}

type Tree = Record<string, unknown>
const isTree = (value: unknown): value is Tree => typeof value === "object" && value !== null && !Array.isArray(value)

/**
 * Maps recorded identifiers to those of this run, because servers generate different ones each time. The mapping must stay
 * one-to-one, so that "the resourceVersion stays" and "the nodePort stays" are still checked.
 */
export class Counterparts {
  readonly #ours = new Map<string, string>()
  readonly #theirs = new Map<string, string>()

  /** Returns a mismatch message, or undefined if the pair is consistent with earlier ones. */
  pair(what: string, recorded: unknown, ours: unknown): string | undefined {
    const [left, right] = [`${what} ${String(recorded)}`, String(ours)]
    const known = this.#ours.get(left)
    if (known !== undefined && known !== right) return `${what} ${String(recorded)} was ${known} and is now ${right}`
    const back = this.#theirs.get(`${what} ${right}`)
    if (back !== undefined && back !== left) return `${what} ${right} stands for ${back} and for ${left}`
    this.#ours.set(left, right)
    this.#theirs.set(`${what} ${right}`, left)
    return undefined
  }

  /** Forgets the ports and addresses that no recorded Service holds, because either server may pick them again. */
  forgetReleased(services: unknown): void {
    const held = JSON.stringify(services)
    for (const [left, right] of this.#ours) {
      const [what, recorded = ""] = left.split(" ")
      if ((what !== "port" && what !== "address") || held.includes(recorded)) continue
      this.#ours.delete(left)
      this.#theirs.delete(`${what} ${right}`)
    }
  }

  of(what: string, recorded: unknown): string | undefined {
    return this.#ours.get(`${what} ${String(recorded)}`)
  }

  /** Replaces each known identifier in a recorded text by its counterpart. */
  translate(text: string): string {
    const counterparts = new Map<string, string>()
    for (const [left, right] of this.#ours) {
      const [what = "", recorded = ""] = left.split(" ")
      if (what !== "version" && recorded.length > 3) counterparts.set(recorded, right)
    }
    // A random identifier can be the counterpart of another, a part of a longer one, or the end of the range 30000-32767.
    const identifiers = [...counterparts.keys()].join("|").replaceAll(".", "\\.")
    return text.replaceAll(new RegExp(`(?<!\\d-?)(?:${identifiers})(?!\\w)`, "g"), (id) => counterparts.get(id) ?? id)
  }
}

const generated = /^gen-[b-z0-9]{5}$/
const serviceAddress = /^(10\.96\.\d+\.\d+)$/
const servicePort = /^\d+:(\d+)\/TCP$/
const duration = /^(?:\d+[smhdy])+$/
const chosenName = /\b(gen-|s4\.)[b-z0-9]{5}\b/g
const blurred = (text: string): string =>
  text.replaceAll(chosenName, "$1?").replaceAll(/too old resource version: \d+ \(\d+\)/g, "too old resource version")

/** Compares a recorded body with the embedded server's. Returns the differences, each with its path. */
export function differences(recorded: unknown, ours: unknown, known: Counterparts): string[] {
  const out: string[] = []
  walk(recorded, ours, "", known, out)
  return out
}

function walk(recorded: unknown, ours: unknown, path: string, known: Counterparts, out: string[]): void {
  if (isTree(recorded) && isTree(ours)) {
    const keys = new Set([...Object.keys(recorded), ...Object.keys(ours)])
    for (const key of keys) field(recorded, ours, key, path, known, out)
    return
  }
  if (Array.isArray(recorded) && Array.isArray(ours)) {
    if (recorded.length !== ours.length)
      out.push(`${path}: ${recorded.length} items were recorded, ours are ${ours.length}`)
    for (const [i, item] of recorded.entries()) if (i < ours.length) walk(item, ours[i], `${path}[${i}]`, known, out)
    return
  }
  const expected = typeof recorded === "string" ? blurred(known.translate(recorded)) : recorded
  const actual = typeof ours === "string" ? blurred(ours) : ours
  if (!isDeepStrictEqual(expected, actual)) {
    out.push(`${path}: recorded ${JSON.stringify(recorded)}, ours ${JSON.stringify(ours)}`)
  }
}

function field(recorded: Tree, ours: Tree, key: string, path: string, known: Counterparts, out: string[]): void {
  const [a, b] = [recorded[key], ours[key]]
  const here = `${path}.${key}`
  if (a === undefined || b === undefined) {
    const missing =
      a === undefined ? `only ours has it: ${JSON.stringify(b)}` : `missing, recorded ${JSON.stringify(a)}`
    out.push(`${here}: ${missing}`)
    return
  }

  const addDifference = (difference: string | undefined) => {
    if (difference !== undefined) out.push(`${here}: ${difference}`)
  }

  switch (key) {
    case "uid":
      return addDifference(known.pair("uid", a, b))
    case "resourceVersion":
      // A list's version also changes with unrecorded writes. An object's version changes only with its own.
      return recorded["uid"] === undefined ? undefined : addDifference(known.pair("version", a, b))
    case "nodePort":
    case "healthCheckNodePort":
      return addDifference(known.pair("port", a, b))
    case "clusterIP":
      return addDifference(known.pair("address", a, b))
    case "name":
      if (typeof a === "string" && typeof b === "string" && generated.test(a) && generated.test(b)) {
        return addDifference(known.pair("name", a, b))
      }
      break
    case "continue":
      // The value is opaque, so only its presence is compared.
      if ((a === "") === (b === "")) return undefined
      break
    case "clusterIPs":
      for (const [i, address] of (a as unknown[]).entries())
        addDifference(known.pair("address", address, (b as unknown[])[i]))
      return undefined
    case "columnDefinitions":
      return columns(a as Tree[], b as Tree[], here, out)
    case "cells":
      return cells(a as unknown[], b as unknown[], here, known, out)
    default:
      break
  }
  walk(a, b, here, known, out)
}

/** Accepted difference: the descriptions of built-in columns are worded differently. */
function columns(recorded: readonly Tree[], ours: readonly Tree[], path: string, out: string[]): void {
  const custom = (column: Tree) => String(column["description"]).startsWith("Custom resource definition column")
  const shown = (all: readonly Tree[], models: readonly Tree[]) =>
    all.map((column, i) => (models[i] !== undefined && custom(models[i]) ? column : { ...column, description: "" }))
  const [a, b] = [shown(recorded, recorded), shown(ours, recorded)]
  if (!isDeepStrictEqual(a, b)) out.push(`${path}: recorded ${JSON.stringify(a)}, ours ${JSON.stringify(b)}`)
}

function cells(
  recorded: readonly unknown[],
  ours: readonly unknown[],
  path: string,
  known: Counterparts,
  out: string[],
): void {
  for (const [i, cell] of recorded.entries()) {
    const pair = [String(cell), String(ours[i])] as const
    if (pair.every((text) => duration.test(text))) continue
    const [address, port] = [serviceAddress, servicePort].map((form) => pair.map((text) => form.exec(text)?.[1]))
    const mismatches = [
      address?.[0] === undefined ? undefined : known.pair("address", address[0], address[1]),
      port?.[0] === undefined ? undefined : known.pair("port", port[0], port[1]),
    ]
    out.push(
      ...mismatches
        .filter((difference) => difference !== undefined)
        .map((difference) => `${path}[${i}]: ${difference}`),
    )
    walk(cell, ours[i], `${path}[${i}]`, known, out)
  }
  if (recorded.length !== ours.length)
    out.push(`${path}: ${recorded.length} cells were recorded, ours are ${ours.length}`)
}

/** Returns the latest timestamp in a recorded response, in ms, or undefined if it has none. */
export function latestTime(value: unknown): number | undefined {
  const found = [...JSON.stringify(value).matchAll(/"(\d{4}-\d\d-\d\dT\d\d:\d\d:\d\dZ)"/g)].map((match) =>
    Date.parse(match[1] ?? ""),
  )
  return found.length === 0 ? undefined : Math.max(...found)
}
