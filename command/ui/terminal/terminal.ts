import { createInterface, emitKeypressEvents, type Key } from "node:readline"
import { PassThrough, type Readable } from "node:stream"
import type { TerminalSize } from "./screen.ts"

const keyNames: Readonly<Record<string, string>> = {
  up: "up",
  down: "down",
  pageup: "page-up",
  pagedown: "page-down",
  escape: "escape",
  return: "enter",
  enter: "enter",
  backspace: "backspace",
}

/** Reports each key as a character, or as a name such as `page-up`. Returns a function that stops this. */
export function watchKeys(input: Readable, onKey: (key: string) => void): () => void {
  const onPress = (text: string | undefined, { name = "", ctrl }: Key) => {
    const key = ctrl && name === "c" ? "interrupt" : (keyNames[name] ?? text ?? "")
    if (key >= " ") onKey(key)
  }
  // Only an interface carries this setting. Without it, Escape would act half a second late.
  emitKeypressEvents(input, createInterface({ input: new PassThrough(), escapeCodeTimeout: 50 }))
  input.on("keypress", onPress)
  return () => void input.off("keypress", onPress)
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
  const stopKeys = watchKeys(stdin, handlers.key)

  let isOpen = true
  const close = () => {
    if (!isOpen) return
    isOpen = false
    stopKeys()
    stdin.setRawMode(false).pause()
    stdout.off("resize", handlers.resized)
    process.off("exit", close)
    stdout.write("\x1b[?7h\x1b[?25h\x1b[?1049l")
  }

  stdin.setRawMode(true).resume()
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
