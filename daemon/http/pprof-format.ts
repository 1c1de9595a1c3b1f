import * as pprof from "pprof-format"

/** One sample of a profile: a call stack and its measured values, such as CPU time. */
export interface StackSample {
  /** The frames of the call stack, innermost first. */
  readonly frames: readonly StackFrame[]
  /** The measured values, one for each of the profile's value types. */
  readonly values: readonly number[]
}

export interface StackFrame {
  readonly function: string
  readonly file: string
  /** The line number, starting at 1. It is 0 if unknown. */
  readonly line: number
}

export interface PprofProfile {
  readonly valueTypes: readonly ValueType[]
  readonly samples: readonly StackSample[]
  readonly periodType: ValueType
  readonly period: number
  readonly startNs: bigint
  readonly durationNs: bigint
}

type ValueType = readonly [type: string, unit: string]

/** Encodes a profile for `go tool pprof` (profile.proto), without compression. */
export function encodeProfile(profile: PprofProfile): Uint8Array {
  const stringTable = new pprof.StringTable()
  const encodeValueType = ([type, unit]: ValueType) => ({
    type: stringTable.dedup(type),
    unit: stringTable.dedup(unit),
  })
  const encoded = new pprof.Profile({
    stringTable,
    sampleType: profile.valueTypes.map(encodeValueType),
    periodType: encodeValueType(profile.periodType),
    period: profile.period,
    timeNanos: profile.startNs,
    durationNanos: profile.durationNs,
  })

  // V8 reports only one line per function, so each pprof Function has exactly one Location, and both can use the same ID.
  const ids = new Map<string, number>()
  function addFrame(frame: StackFrame): number {
    const key = `${frame.function}\0${frame.file}\0${frame.line}`
    const known = ids.get(key)
    if (known !== undefined) return known
    const id = ids.size + 1
    ids.set(key, id)
    const name = stringTable.dedup(frame.function)
    encoded.function.push(new pprof.Function({ id, name, systemName: name, filename: stringTable.dedup(frame.file) }))
    encoded.location.push(new pprof.Location({ id, line: [{ functionId: id, line: frame.line }] }))
    return id
  }

  for (const { frames, values } of profile.samples) {
    encoded.sample.push(new pprof.Sample({ locationId: frames.map(addFrame), value: [...values] }))
  }
  return encoded.encode()
}
