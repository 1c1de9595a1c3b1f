/** The reason why bytes cannot be decoded as msgpack. */
export type MsgpackError =
  /** The input is truncated. It has `actual` bytes, but at least `need` bytes are required. */
  | { readonly kind: "truncated"; readonly need: number; readonly actual: number }
  | { readonly kind: "wrong-type"; readonly field: string; readonly byte: number }
  | { readonly kind: "out-of-range"; readonly field: string; readonly value: number }
  | { readonly kind: "not-utf8"; readonly field: string }

/** A sender may encode bytes as a msgpack array, one number per byte. The reader rejects such arrays above this length. */
const maxArrayLength = 512

const utf8 = new TextDecoder("utf-8", { fatal: true, ignoreBOM: true })

/**
 * Reads msgpack values in sequence. After an error, every read returns a zero value, so callers need to check for
 * errors only at the end.
 */
export class MsgpackReader {
  readonly bytes: Uint8Array
  readonly #view: DataView
  offset: number
  error: MsgpackError | undefined

  constructor(bytes: Uint8Array, offset = 0) {
    // Use a plain Uint8Array, because a Buffer's `slice` does not copy.
    this.bytes = new Uint8Array(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.#view = new DataView(bytes.buffer, bytes.byteOffset, bytes.byteLength)
    this.offset = offset
  }

  fail(error: MsgpackError): undefined {
    this.error ??= error
    return undefined
  }

  /** Consumes `count` bytes of the input and returns the offset of the first. Returns undefined if the input is too short. */
  #advance(count: number): number | undefined {
    if (this.error) return undefined
    const need = this.offset + count
    if (need > this.bytes.length) return this.fail({ kind: "truncated", need, actual: this.bytes.length })
    const from = this.offset
    this.offset = need
    return from
  }

  /** Records a `truncated` error if fewer bytes remain than values are expected. Every value takes at least one byte. */
  #expect(values: number): void {
    const need = this.offset + values
    if (need > this.bytes.length) this.fail({ kind: "truncated", need, actual: this.bytes.length })
  }

  byte(): number {
    const at = this.#advance(1)
    return at === undefined ? 0 : (this.bytes[at] ?? 0)
  }

  /** Returns a copy of the remaining bytes. */
  rest(): Uint8Array {
    return this.take(this.bytes.length - this.offset)
  }

  /** Returns a copy of the next `count` bytes. */
  take(count: number): Uint8Array {
    const at = this.#advance(count)
    return at === undefined ? new Uint8Array() : this.bytes.slice(at, at + count)
  }

  /** Reads an unsigned integer of 1, 2, 4 or 8 bytes. A value above 2⁵³ is rounded, but no field is that large. */
  unsigned(width: 1 | 2 | 4 | 8): number {
    const at = this.#advance(width)
    if (at === undefined) return 0
    if (width === 8) return Number(this.#view.getBigUint64(at))
    return width === 4 ? this.#view.getUint32(at) : width === 2 ? this.#view.getUint16(at) : this.#view.getUint8(at)
  }

  signed(width: 1 | 2 | 4 | 8): number {
    const at = this.#advance(width)
    if (at === undefined) return 0
    if (width === 8) return Number(this.#view.getBigInt64(at))
    return width === 4 ? this.#view.getInt32(at) : width === 2 ? this.#view.getInt16(at) : this.#view.getInt8(at)
  }

  /** Reads an integer in any format. Nil is read as 0. */
  integer(field: string): number {
    const head = this.byte()
    if (head <= 0x7f) return head
    if (head >= 0xe0) return head - 256
    switch (head) {
      case 0xc0:
        return 0
      case 0xcc:
        return this.unsigned(1)
      case 0xcd:
        return this.unsigned(2)
      case 0xce:
        return this.unsigned(4)
      case 0xcf:
        return this.unsigned(8)
      case 0xd0:
        return this.signed(1)
      case 0xd1:
        return this.signed(2)
      case 0xd2:
        return this.signed(4)
      case 0xd3:
        return this.signed(8)
      default:
        return this.fail({ kind: "wrong-type", field, byte: head }) ?? 0
    }
  }

  readBounded(field: string, max: number): number {
    const value = this.integer(field)
    if (value >= 0 && value <= max) return value
    return this.fail({ kind: "out-of-range", field, value }) ?? 0
  }

  /** Reads a msgpack boolean. As in memberlist's Go codec, nil and 0 also mean false, and 1 also means true. */
  boolean(field: string): boolean {
    const head = this.byte()
    if (head === 0xc3 || head === 0x01) return true
    if (head !== 0xc2 && head !== 0xc0 && head !== 0x00) this.fail({ kind: "wrong-type", field, byte: head })
    return false
  }

  /** Reads a byte string. Returns undefined for nil, which differs from an empty string. */
  raw(field: string): Uint8Array | undefined {
    const head = this.byte()
    if (head === 0xc0) return undefined
    const items = this.#readArrayLength(head)
    if (items !== undefined) return this.#readByteArray(field, items)
    const length = this.#readRawLength(head)
    return length === undefined ? this.fail({ kind: "wrong-type", field, byte: head }) : this.take(length)
  }

  text(field: string): string {
    const head = this.byte()
    if (head === 0xc0) return ""
    const length = this.#readRawLength(head)
    if (length === undefined) return this.fail({ kind: "wrong-type", field, byte: head }) ?? ""
    try {
      return utf8.decode(this.take(length))
    } catch {
      return this.fail({ kind: "not-utf8", field }) ?? ""
    }
  }

  /** Reads the MessagePack header of a Go struct. A struct is encoded as a map or an array. Nil means all fields are zero. */
  struct(field: string): { readonly isKeyed: boolean; readonly count: number } {
    const head = this.byte()
    if (head === 0xc0) return { isKeyed: true, count: 0 }
    const pairs = this.#readMapLength(head)
    const items = this.#readArrayLength(head)
    const count = pairs ?? items
    if (count !== undefined) {
      this.#expect(pairs === undefined ? count : 2 * count)
      return { isKeyed: pairs !== undefined, count }
    }
    this.fail({ kind: "wrong-type", field, byte: head })
    return { isKeyed: true, count: 0 }
  }

  /** Skips one value of any type, without recursion. */
  skip(): void {
    for (let open = 1; open > 0 && !this.error; open--) {
      const head = this.byte()
      const pairs = this.#readMapLength(head)
      const items = this.#readArrayLength(head)
      const length = this.#readRawLength(head)
      if (pairs !== undefined) open += 2 * pairs
      else if (items !== undefined) open += items
      else if (length !== undefined) this.#advance(length)
      else this.#advance(this.#readScalarLength(head))
      this.#expect(open - 1)
    }
  }

  #readByteArray(field: string, count: number): Uint8Array {
    // Limit the length of a byte array. Real memberlist nodes are not affected, because they send bytes as strings.
    if (count > maxArrayLength) return this.fail({ kind: "out-of-range", field, value: count }) ?? new Uint8Array()
    this.#expect(count)
    const values: number[] = []
    for (let i = 0; i < count && !this.error; i++) values.push(this.readBounded(field, 0xff))
    return Uint8Array.from(values)
  }

  #readRawLength(head: number): number | undefined {
    if (head >= 0xa0 && head <= 0xbf) return head & 0x1f
    // memberlist sends the old msgpack format, without `str8` and `bin`. Accept both anyway, as its Go codec does.
    if (head === 0xd9 || head === 0xc4) return this.unsigned(1)
    if (head === 0xda || head === 0xc5) return this.unsigned(2)
    if (head === 0xdb || head === 0xc6) return this.unsigned(4)
    return undefined
  }

  #readMapLength(head: number): number | undefined {
    if (head >= 0x80 && head <= 0x8f) return head & 0x0f
    return head === 0xde ? this.unsigned(2) : head === 0xdf ? this.unsigned(4) : undefined
  }

  #readArrayLength(head: number): number | undefined {
    if (head >= 0x90 && head <= 0x9f) return head & 0x0f
    return head === 0xdc ? this.unsigned(2) : head === 0xdd ? this.unsigned(4) : undefined
  }

  #readScalarLength(head: number): number {
    if (head === 0xcc || head === 0xd0) return 1
    if (head === 0xcd || head === 0xd1) return 2
    if (head === 0xce || head === 0xd2 || head === 0xca) return 4
    if (head === 0xcf || head === 0xd3 || head === 0xcb) return 8
    if (head >= 0xd4 && head <= 0xd8) return 1 + 2 ** (head - 0xd4)
    if (head === 0xc7) return 1 + this.unsigned(1)
    if (head === 0xc8) return 1 + this.unsigned(2)
    if (head === 0xc9) return 1 + this.unsigned(4)
    return 0
  }
}
