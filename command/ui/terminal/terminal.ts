import type { TerminalSize } from "./screen.ts"

const sequences: Readonly<Record<string, string>> = {
  "\x1b[A": "up",
  "\x1bOA": "up",
  "\x1b[B": "down",
  "\x1bOB": "down",
  "\x1b[5~": "page-up",
  "\x1b[6~": "page-down",
  "\x1b": "escape",
  "\r": "enter",
  "\n": "enter",
  "\x7f": "backspace",
  "\b": "backspace",
  "\x03": "interrupt",
}

/** Splits terminal input into keys: characters, or names such as `page-up`. */
export function parseKeys(data: string): readonly string[] {
  // eslint-disable-next-line no-control-regex
  const parts = data.match(/\x1b(?:\[[0-9;]*[A-Za-z~]|O[A-Z])|[^]/gu) ?? []
  return parts.flatMap((part) => sequences[part] ?? (part.length === 1 && part >= " " ? part : []))
}

export interface Terminal {
  readonly size: () => TerminalSize
  readonly draw: (lines: readonly string[]) => void
  /** Restores the previous screen and input mode. */
  readonly close: () => void
}

/** Switches to the alternate screen and raw input, and hides the cursor. */
export function openTerminal(handlers: {
  readonly key: (key: string) => void
  readonly resized: () => void
}): Terminal {
  const { stdin, stdout } = process
  const onInput = (data: Buffer) => {
    for (const key of parseKeys(data.toString("utf8"))) handlers.key(key)
  }

  let isOpen = true
  const close = () => {
    if (!isOpen) return
    isOpen = false
    stdin.off("data", onInput)
    stdin.setRawMode(false).pause()
    stdout.off("resize", handlers.resized)
    process.off("exit", close)
    stdout.write("\x1b[?7h\x1b[?25h\x1b[?1049l")
  }

  stdin.setRawMode(true).resume()
  stdin.on("data", onInput)
  stdout.on("resize", handlers.resized)
  // Restore the terminal even if the process crashes.
  process.on("exit", close)
  stdout.write("\x1b[?1049h\x1b[?25l\x1b[?7l")

  return {
    size: () => ({ rows: stdout.rows || 24, columns: stdout.columns || 80 }),
    // Redraw line by line to avoid flicker. Erase first: erasing after a full line would remove its last character.
    draw: (lines) => void stdout.write(`\x1b[H${lines.map((line) => `\x1b[K${line}`).join("\r\n")}`),
    close,
  }
}
