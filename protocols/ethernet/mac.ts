/** The broadcast address ff:ff:ff:ff:ff:ff. */
export const broadcastMac: Uint8Array = new Uint8Array(6).fill(0xff)

const hex = Array.from({ length: 256 }, (_, byte) => byte.toString(16).padStart(2, "0"))

/** Formats a MAC as `52:54:00:12:34:56`. Uses a lookup table, because it runs for every reply. */
export function formatMac(mac: Uint8Array): string {
  let text = ""
  for (const byte of mac) text += text === "" ? hex[byte] : `:${hex[byte]}`
  return text
}

/** Parses six colon-separated hex pairs. Returns undefined for any other text. */
export function parseMac(text: string): Uint8Array | undefined {
  if (!/^[0-9a-f]{2}(:[0-9a-f]{2}){5}$/i.test(text)) return undefined
  return Uint8Array.from(text.split(":"), (pair) => Number.parseInt(pair, 16))
}

/** Returns true if both arrays have the same length and content. */
export function areBytesEqual(a: Uint8Array, b: Uint8Array): boolean {
  if (a.length !== b.length) return false
  for (let i = 0; i < a.length; i++) if (a[i] !== b[i]) return false
  return true
}

/** Returns true for a multicast or broadcast MAC (the I/G bit of IEEE 802). */
export const isGroupMac = (mac: Uint8Array): boolean => ((mac[0] ?? 0) & 1) === 1
