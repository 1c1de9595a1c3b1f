/** How long a server that counts idle connections is left alone. This is the window of `ufw limit`. OpenSSH forgets sooner. */
export const restMs = 30_000

const tlsAlert = 21

/** Some servers answer an empty connection with an HTTP error or a TLS alert. They did not speak first. */
export const isGreeting = (data: Uint8Array): boolean =>
  data[0] !== tlsAlert && String.fromCharCode(...data.subarray(0, 5)) !== "HTTP/"
