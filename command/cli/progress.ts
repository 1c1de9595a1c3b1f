const barWidth = 30

/** Draws a bar on standard error, if that is a terminal. */
export function showProgress(title: string, done: number, total: number): void {
  if (!process.stderr.isTTY || total < 2) return
  const bar = "#".repeat(Math.floor((barWidth * done) / total)).padEnd(barWidth, "-")
  process.stderr.write(`\r${title} [${bar}] ${done}/${total}`)
}

export function clearProgress(): void {
  if (process.stderr.isTTY) process.stderr.write("\r\u001b[K")
}
