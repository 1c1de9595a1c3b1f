// The one writer of Troupe's tables. It remembers the entries of its last write, and sends what differs.
import { randomInt } from "node:crypto"
import { isDeepStrictEqual } from "node:util"
import { setOrDelete } from "../../common/collections.ts"
import { err, ok } from "../../common/result.ts"
import type { Entries, TableApi } from "../../common/table-api.ts"
import { netlinkFlag, netlinkNetfilter } from "../linux.ts"
import { commitBatch, toAttributes, toHostOrder } from "../netfilter.ts"
import { listNetlinkAttributes, readNestedAttribute } from "../netlink.ts"
import { dumpNetlink, queryNetlink, withNetlinkSocket } from "../netlink-socket.ts"
import { type SyscallResult, syscallSuccess } from "../outcome.ts"
import { counterType, getNumber } from "./attributes.ts"
import { type Chain, type Element, type SetLayout, type TableLayout, types } from "./layout.ts"
import {
  ElementWriter,
  encode,
  encodeChains,
  encodeCounter,
  encodeRemoval,
  encodeSet,
  getMessageType,
  type TableId,
} from "./messages.ts"

/** How long the rules act after a write. It outlasts an upgrade, and ends the effect of a table that nobody maintains. */
const leaseMs = 90_000
/** Each keeper checks its table more often than this, and all ask for their renewals within this time. */
const roundMs = 5_000

interface Lease {
  readonly encodeRenewal: () => readonly Uint8Array[]
  checkedMs: number
  renewedMs: number
}

/** Those of this thread's tables, by title. Each transaction makes a running `iptables-save` start again, so they share one. */
const leases = new Map<string, Lease>()

interface StoredElement {
  readonly key: Uint8Array
  readonly value: Uint8Array | undefined
  readonly expiresMs: number
}

export class Table<Head, Entry> implements TableApi<Head, Entry> {
  readonly #id: TableId
  readonly #title: string
  readonly #layout: TableLayout<Head, Entry>
  readonly #sets: Readonly<Record<string, SetLayout>>
  /** The last write, unless it has failed. Each change replaces the serial, so a saved copy of the table has another. */
  #written: { readonly head: Head; readonly serial: number } | undefined
  #chains: readonly Chain[] = []
  readonly #entries = new Map<string, Entry>()
  /** The number of elements that lead to each shared chain. */
  readonly #uses = new Map<string, number>()

  constructor(id: TableId, layout: TableLayout<Head, Entry>) {
    this.#id = id
    this.#title = `the nftables table ${id.family === "ipv4" ? "ip" : "ip6"} ${id.name}`
    this.#layout = layout
    this.#sets = {
      lease: { key: [layout.lease.key], timeoutMs: leaseMs },
      serial: { key: [types.mark] },
      ...layout.sets,
    }
  }

  create(head: Head, entries: Entries<Entry>): SyscallResult<void> {
    const id = this.#id
    this.#forget()
    this.#chains = this.#layout.buildChains(head)
    return this.#write(head, entries, [
      ...encodeRemoval(id),
      encode(id, "add", "table"),
      ...(this.#layout.counters ?? []).map((name) => encodeCounter(id, name)),
      ...Object.entries(this.#sets).map(([name, set], index) => encodeSet(id, name, set, index)),
      ...encodeChains(id, this.#chains),
    ])
  }

  update(head: Head, changes: Entries<Entry>): SyscallResult<void> {
    const isSame = isDeepStrictEqual(head, this.#written?.head)
    if (this.#written === undefined || !(isSame || isDeepStrictEqual(this.#layout.buildChains(head), this.#chains)))
      return err({ code: "ESTALE", message: `cannot change ${this.#title}: it has other rules` })
    return isSame && changes.size === 0 && this.#renewAll() ? syscallSuccess : this.#write(head, changes, [])
  }

  check(): SyscallResult<void> {
    const serials = this.readElements("serial")
    if (!serials.ok) return serials
    const expected = this.#written === undefined ? new Uint8Array() : toHostOrder(this.#written.serial)
    if (!Buffer.concat(serials.value.map(({ key }) => key)).equals(expected))
      return err({ code: "ESTALE", message: `cannot read ${this.#title}: it was deleted or replaced` })
    const lease = leases.get(this.#title)
    if (lease !== undefined) lease.checkedMs = performance.now()
    return syscallSuccess
  }

  remove(): SyscallResult<void> {
    this.#forget()
    return commitBatch(encodeRemoval(this.#id), `cannot delete ${this.#title}`)
  }

  /** A missing table or set has no elements. */
  readElements(set: string): SyscallResult<readonly StoredElement[]> {
    const request = encode(this.#id, "get", "elements", { set }, netlinkFlag.dump)
    const bytes = getNumber("data", "bytes")
    const decode = (body: DataView) =>
      listNetlinkAttributes(readNestedAttribute(toAttributes(body), getNumber("elements", "list"))).map(([, one]) => ({
        key: readNestedAttribute(one, getNumber("element", "key"), bytes) ?? new Uint8Array(),
        value: readNestedAttribute(one, getNumber("element", "value"), bytes),
        expiresMs: toNumber(readNestedAttribute(one, getNumber("element", "expiresMs"))),
      }))
    const type = getMessageType("add", "elements")
    const read = (fd: number) => dumpNetlink(fd, request, type, decode, `the nftables set ${set}`)
    const messages = withNetlinkSocket(read, netlinkNetfilter)
    return messages.ok ? ok(messages.value.flat()) : messages
  }

  /** Returns its packets. */
  readCounter(name: string): SyscallResult<number> {
    const request = encode(this.#id, "get", "object", { name, type: counterType })
    const read = (fd: number) =>
      queryNetlink(fd, request, getMessageType("add", "object"), `cannot read ${this.#title}`)
    const reply = withNetlinkSocket(read, netlinkNetfilter)
    const path = [getNumber("object", "data"), getNumber("counter", "packets")]
    return reply.ok ? ok(toNumber(readNestedAttribute(toAttributes(reply.value), ...path))) : reply
  }

  #forget(): void {
    this.#written = undefined
    this.#entries.clear()
    this.#uses.clear()
    leases.delete(this.#title)
  }

  #write(head: Head, changes: Entries<Entry>, first: readonly Uint8Array[]): SyscallResult<void> {
    const { listHead = () => [], listEntry } = this.#layout
    const [id, before] = [this.#id, this.#written]
    const [deleted, added] = [new ElementWriter(id, "delete", this.#sets), new ElementWriter(id, "add", this.#sets)]
    const chains: Chain[] = []
    const onElement = (element: Element, step: 1 | -1) => {
      ;(step > 0 ? added : deleted).push(element)
      const [, , chain] = element
      if (chain === undefined || !("name" in chain)) return
      if (!this.#uses.has(chain.name)) chains.push({ name: chain.name, rules: chain.buildRules() })
      this.#uses.set(chain.name, (this.#uses.get(chain.name) ?? 0) + step)
    }

    if (head !== before?.head || before === undefined) diff(before && listHead(before.head), listHead(head), onElement)
    for (const [address, entry] of changes) {
      const old = this.#entries.get(address)
      const list = (one: Entry | undefined) => (one === undefined ? undefined : listEntry(address, one))
      if (old !== entry) diff(list(old), list(entry), onElement)
      setOrDelete(this.#entries, address, entry)
    }
    const unused = [...this.#uses].flatMap(([name, uses]) => (uses === 0 ? name : []))
    for (const name of unused) this.#uses.delete(name)

    const serial = randomInt(2 ** 32)
    const written = commitBatch(
      [
        ...first,
        // The kernel checks all elements of a map for each new rule that uses it, so the elements follow the chains.
        ...deleted.finish(),
        ...encodeChains(id, chains),
        ...added.finish(),
        ...unused.map((name) => encode(id, "delete", "chain", { name })),
        ...this.#encodeLease(head, before?.serial, serial),
      ],
      `cannot write ${this.#title}`,
    )
    if (!written.ok) this.#forget()
    else {
      const nowMs = performance.now()
      const encodeRenewal = () => this.#encodeLease(head, serial, serial)
      this.#written = { head, serial }
      leases.set(this.#title, { encodeRenewal, checkedMs: nowMs, renewedMs: nowMs })
    }
    return written
  }

  /** Deleting the old serial fails unless the kernel has the table of the last write. */
  #encodeLease(head: Head, before: number | undefined, serial: number): readonly Uint8Array[] {
    const id = this.#id
    const [deleted, added] = [new ElementWriter(id, "delete", this.#sets), new ElementWriter(id, "add", this.#sets)]
    if (before !== undefined) deleted.push(["serial", [before]])
    added.push(["serial", [serial]])
    for (const datum of this.#layout.lease.list(head)) added.push(["lease", [datum]])
    return [encode(id, "delete", "elements", { set: "lease" }), ...deleted.finish(), ...added.finish()]
  }

  /** Renews this table, and each that its keeper has just checked. Returns false if one of them is not ours any more. */
  #renewAll(): boolean {
    const [own, nowMs] = [leases.get(this.#title), performance.now()]
    if (own === undefined) return false
    if (nowMs - own.renewedMs < roundMs) return true
    const due = [...leases.values()].filter((one) => one === own || nowMs - one.checkedMs < roundMs)
    const messages = due.flatMap(({ encodeRenewal }) => encodeRenewal())
    if (!commitBatch(messages, "cannot renew the nftables tables").ok) return false
    for (const lease of due) lease.renewedMs = nowMs
    return true
  }
}

/** Calls `visit` with -1 for each element that goes, and with 1 for each that comes. A new value is both. */
function diff(
  before: Iterable<Element> | undefined,
  after: Iterable<Element> | undefined,
  visit: (element: Element, step: 1 | -1) => void,
): void {
  const format = ([set, key, value = []]: Element) =>
    `${set} ${key.join()} ${"name" in value ? value.name : value.join()}`
  const gone = new Map(Array.from(before ?? [], (element) => [format(element), element]))
  for (const element of after ?? []) if (gone.size === 0 || !gone.delete(format(element))) visit(element, 1)
  for (const element of gone.values()) visit(element, -1)
}

const toNumber = (bytes: Uint8Array | undefined): number =>
  bytes?.length === 8 ? Number(Buffer.from(bytes).readBigUInt64BE()) : 0
