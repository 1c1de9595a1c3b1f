/** Numbers assigned by IANA: https://www.iana.org/assignments/bfd-parameters and .../service-names-port-numbers. */

/** BFD's UDP ports (RFC 5881 §4, RFC 5883 §5). */
export const bfdPorts = { singleHop: 3784, echo: 3785, multihop: 4784 } as const

/** The session states, indexed by their value on the wire (RFC 5880 §4.1). */
export const bfdStates = ["admin-down", "down", "init", "up"] as const

/** The diagnostic codes that Troupe sends (RFC 5880 §4.1). */
export const bfdDiagnostics = {
  none: 0,
  detectionTimeExpired: 1,
  echoFailed: 2,
  neighborSignaledDown: 3,
  administrativelyDown: 7,
} as const

const diagnosticNames: Readonly<Record<number, string>> = {
  0: "no diagnostic",
  1: "control detection time expired",
  2: "echo function failed",
  3: "neighbor signaled session down",
  4: "forwarding plane reset",
  5: "path down",
  6: "concatenated path down",
  7: "administratively down",
  8: "reverse concatenated path down",
  9: "mis-connectivity defect",
}

/** Returns the name of a diagnostic code (RFC 5880 §4.1), or its number if it is unassigned. */
export const describeDiagnostic = (code: number): string => diagnosticNames[code] ?? `diagnostic ${code}`
