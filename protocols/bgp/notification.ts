import { err } from "../../common/result.ts"
import { ceaseSubcode, errorCode, notificationNames } from "./iana.ts"

/** A NOTIFICATION message (RFC 4271 §4.5). */
export interface BgpNotification {
  readonly kind: "notification"
  readonly code: number
  readonly subcode: number
  readonly data: Uint8Array
}

/** An error in received data: the NOTIFICATION to send, and a description. */
export interface ProtocolError {
  readonly code: number
  readonly subcode: number
  readonly data: Uint8Array
  readonly reason: string
}

export type ProtocolFailure = { readonly ok: false; readonly error: ProtocolError }

const noData = new Uint8Array(0)

/** Builds a NOTIFICATION. `iana.ts` has the codes and subcodes. */
export const createNotification = (code: number, subcode: number, data: Uint8Array = noData): BgpNotification => ({
  kind: "notification",
  code,
  subcode,
  data,
})

/** Returns a failed result with the NOTIFICATION to send and a description. */
export const toProtocolFailure = (
  code: number,
  subcode: number,
  reason: string,
  data: Uint8Array = noData,
): ProtocolFailure => err({ code, subcode, data, reason })

/** The maximum length of a shutdown communication, in octets of UTF-8 (RFC 9003 §2). */
const communicationLimit = 255

/**
 * Builds a Cease, with a shutdown communication if the subcode allows one (RFC 9003). Truncates long text at a
 * character boundary.
 */
export function createCease(subcode: number, communication?: string): BgpNotification {
  if (communication === undefined || !carriesText(subcode)) return createNotification(errorCode.cease, subcode)
  const text = new Uint8Array(communicationLimit)
  const { written } = new TextEncoder().encodeInto(communication, text)
  const data = new Uint8Array(written + 1)
  data[0] = written
  data.set(text.subarray(0, written), 1)
  return createNotification(errorCode.cease, subcode, data)
}

/** Wraps a NOTIFICATION in a Hard Reset, which also ends graceful restart (RFC 8538 §3.1). */
export const toHardReset = ({ code, subcode, data }: BgpNotification): BgpNotification =>
  createNotification(errorCode.cease, ceaseSubcode.hardReset, Uint8Array.of(code, subcode, ...data))

const carriesText = (subcode: number): boolean =>
  subcode === ceaseSubcode.administrativeShutdown || subcode === ceaseSubcode.administrativeReset

/** Describes a NOTIFICATION, such as `Cease/Administrative Shutdown ("maintenance")`. Unknown codes are shown as numbers. */
export function describeNotification({ code, subcode, data }: Omit<BgpNotification, "kind">): string {
  const known = notificationNames[code]
  if (known === undefined) return `unknown error code ${code}, subcode ${subcode}`
  if (subcode === 0) return known.name
  const name = `${known.name}/${known.subcodes[subcode] ?? `unknown subcode ${subcode}`}`
  if (code === errorCode.cease && subcode === ceaseSubcode.hardReset) return `${name}${describeHardResetCause(data)}`
  const text = code === errorCode.cease && carriesText(subcode) ? decodeCommunication(data) : ""
  return text === "" ? name : `${name} ("${text}")`
}

function describeHardResetCause(data: Uint8Array): string {
  const [code, subcode] = data
  if (code === undefined || subcode === undefined) return ""
  const inner = { code, subcode, data: data.subarray(2) }
  // Do not recurse into nested Hard Resets.
  if (code === errorCode.cease && subcode === ceaseSubcode.hardReset) return ""
  return ` (${describeNotification(inner)})`
}

/** Returns the shutdown communication, or an empty string if its length or UTF-8 is invalid (RFC 9003 §2). */
function decodeCommunication(data: Uint8Array): string {
  const length = data[0] ?? 0
  if (length === 0 || length > data.length - 1) return ""
  try {
    const text = new TextDecoder("utf-8", { fatal: true }).decode(data.subarray(1, 1 + length))
    // The text is shown in logs and terminals, so control characters are removed.
    return text.replaceAll(/\p{Cc}/gu, " ").trim()
  } catch {
    return ""
  }
}
