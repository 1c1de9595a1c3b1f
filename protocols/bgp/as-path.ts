import { err, ok, type Result } from "../../common/result.ts"
import { asTrans } from "./iana.ts"
import { toDataView } from "./writer.ts"

/** The type of an AS_PATH segment (RFC 4271 §4.3, RFC 5065 §3). */
type SegmentType = "set" | "sequence" | "confed-sequence" | "confed-set"
interface AsPathSegment {
  readonly type: SegmentType
  /** The AS numbers in this AS_PATH segment. A segment holds between 1 and 255 AS numbers. */
  readonly asns: readonly number[]
}
export type AsPath = readonly AsPathSegment[]

const types: Readonly<Record<number, SegmentType>> = {
  1: "set",
  2: "sequence",
  3: "confed-sequence",
  4: "confed-set",
}
const codes: Readonly<Record<SegmentType, number>> = {
  set: 1,
  sequence: 2,
  "confed-sequence": 3,
  "confed-set": 4,
}

/** Encodes an AS path. In the 2-octet form, a larger number is written as AS_TRANS (RFC 6793 §4.2.2). */
export function encodeAsPath(path: AsPath, fourOctet: boolean): Uint8Array {
  const width = fourOctet ? 4 : 2
  const bytes = new Uint8Array(path.reduce((sum, segment) => sum + 2 + segment.asns.length * width, 0))
  const view = toDataView(bytes)
  let at = 0
  for (const segment of path) {
    view.setUint8(at++, codes[segment.type])
    view.setUint8(at++, segment.asns.length)
    for (const asn of segment.asns) {
      if (fourOctet) view.setUint32(at, asn)
      else view.setUint16(at, asn > 0xffff ? asTrans : asn)
      at += width
    }
  }
  return bytes
}

/** Decodes an AS path. An unknown segment type, an empty segment or an overrun is an error (RFC 7606 §7.2). */
export function decodeAsPath(bytes: Uint8Array, fourOctet: boolean): Result<AsPath, string> {
  const width = fourOctet ? 4 : 2
  const view = toDataView(bytes)
  const path: AsPathSegment[] = []
  let at = 0
  while (at < bytes.length) {
    if (bytes.length - at < 2) return err("the AS path has one extra octet after its last segment")
    const type = types[view.getUint8(at)]
    const count = view.getUint8(at + 1)
    if (type === undefined) return err(`the AS path has a segment of unknown type ${view.getUint8(at)}`)
    if (count === 0) return err("the AS path has an empty segment")
    at += 2
    if (count * width > bytes.length - at)
      return err(`an AS path segment declares ${count} AS numbers, but the attribute is too short for them`)
    const asns = Array.from({ length: count }, (_, i) =>
      fourOctet ? view.getUint32(at + i * 4) : view.getUint16(at + i * 2),
    )
    path.push({ type, asns })
    at += count * width
  }
  return ok(path)
}

/** Returns the AS path length. A set counts as 1, and confederation segments as 0 (RFC 4271 §9.1.2.2, RFC 5065 §5.3). */
export function countAsPathLength(path: AsPath): number {
  let length = 0
  for (const segment of path) {
    if (segment.type === "sequence") length += segment.asns.length
    else if (segment.type === "set") length += 1
  }
  return length
}

/** Reconstructs the path from AS_PATH and AS4_PATH (RFC 6793 §4.2.3). Ignores an AS4_PATH that is longer than the AS_PATH. */
export function mergeAs4Path(path: AsPath, as4Path: AsPath): AsPath {
  let lead = countAsPathLength(path) - countAsPathLength(as4Path)
  if (lead < 0) return path
  const kept: AsPathSegment[] = []
  for (const segment of path) {
    const isConfederation = segment.type === "confed-sequence" || segment.type === "confed-set"
    if (lead <= 0 && !isConfederation) break
    if (isConfederation) kept.push(segment)
    else if (segment.type === "set") {
      kept.push(segment)
      lead -= 1
    } else {
      kept.push({ type: "sequence", asns: segment.asns.slice(0, lead) })
      lead -= segment.asns.length
    }
  }
  const last = kept.at(-1)
  const [first, ...rest] = as4Path
  if (last?.type === "sequence" && first?.type === "sequence" && last.asns.length + first.asns.length <= 255) {
    return [...kept.slice(0, -1), { type: "sequence", asns: [...last.asns, ...first.asns] }, ...rest]
  }
  return [...kept, ...as4Path]
}
