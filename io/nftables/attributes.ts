// The names of nftables' attributes, in the order of their numbers in linux/netfilter/nf_tables.h.
import type { Attributes, Payload } from "../netfilter.ts"

const names = {
  table: ["table"],
  chain: ["table", "handle", "name", "hook", "policy", "use", "type"],
  hook: ["number", "priority"],
  rule: ["table", "chain", "handle", "expressions"],
  // biome-ignore format: a table
  set: ["table", "name", "flags", "keyType", "keyBytes", "valueType", "valueBytes", "policy", "description", "id", "timeoutMs", "gcInterval", "note"],
  description: ["size"],
  elements: ["table", "set", "list"],
  element: ["key", "value", "flags", "timeoutMs", "expiresMs"],
  object: ["table", "name", "type", "data"],
  counter: ["bytes", "packets"],
  data: ["bytes", "verdict"],
  verdict: ["code", "chain"],
  expression: ["name", "data"],
  // The expressions. `to` and `from` are registers.
  bitwise: ["from", "to", "length", "mask", "flipped"],
  cmp: ["from", "operator", "value"],
  ct: ["to", "key", "direction"],
  dup: ["address"],
  dynset: ["set", "setId", "operation", "key", "value", "timeoutMs", "expression"],
  hash: ["from", "to", "length", "modulus", "seed"],
  immediate: ["to", "value"],
  limit: ["rate", "seconds", "burst", "countsBytes", "isInverted"],
  lookup: ["set", "from", "to", "setId", "isInverted"],
  meta: ["to", "key", "from"],
  nat: ["isDestination", "family", "address", "lastAddress", "port"],
  numgen: ["to", "modulus", "isRandom"],
  objref: ["type", "name"],
  payload: ["to", "header", "offset", "length", "from", "checksumType", "checksumOffset"],
  redir: [],
  target: ["name", "revision", "info"],
} as const

export type Kind = keyof typeof names
export type Named<K extends Kind> = { readonly [Name in (typeof names)[K][number]]?: Payload | boolean | undefined }

export const getNumber = <K extends Kind>(kind: K, name: keyof Named<K>): number =>
  (names[kind] as readonly PropertyKey[]).indexOf(name) + 1

/** Leaves out what is undefined. */
export function toNumbered<K extends Kind>(kind: K, named: Named<K>): Attributes {
  const attributes: Record<number, Payload> = {}
  for (const [name, value] of Object.entries<Payload | boolean | undefined>(named))
    if (value !== undefined)
      attributes[getNumber(kind, name as keyof Named<K>)] = typeof value === "boolean" ? Number(value) : value
  return attributes
}

const verdicts = { drop: 0, accept: 1, jump: -3, goto: -4 }
export type Verdict = keyof typeof verdicts
export const counterType = 1

export const toData = (bytes: Uint8Array): Attributes => toNumbered("data", { bytes })
export const toVerdict = (verdict: Verdict, chain?: string): Attributes =>
  toNumbered("data", { verdict: toNumbered("verdict", { code: verdicts[verdict], chain }) })
