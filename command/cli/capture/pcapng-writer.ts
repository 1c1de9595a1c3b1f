import type { CapturedFrame } from "../../../actors/capture/messages.ts"
import { encodeInterfaceBlock, encodePacketBlock, encodeSectionHeader } from "../../../protocols/pcapng/blocks.ts"

/** Speakers truncate frames to this length. */
const maxFrameBytes = 2048

/** A captured frame with the node that captured it. */
export interface NodeFrame extends CapturedFrame {
  readonly node: string
}

/** Writes the frames of many nodes as one pcapng stream, with one interface per node interface. */
export class PcapngWriter {
  readonly #write: (bytes: Uint8Array) => void
  readonly #numbers = new Map<string, number>()

  constructor(write: (bytes: Uint8Array) => void) {
    this.#write = write
    write(encodeSectionHeader())
  }

  /** Writes the captured frames to the pcapng output, sorted by time. */
  add(frames: readonly NodeFrame[]): void {
    for (const { node, interface: name, atMs, bytes } of frames.toSorted((a, b) => a.atMs - b.atMs))
      this.#write(encodePacketBlock(this.#getInterfaceId(`${node} ${name}`), atMs, Buffer.from(bytes, "base64")))
  }

  #getInterfaceId(name: string): number {
    const known = this.#numbers.get(name)
    if (known !== undefined) return known
    const number = this.#numbers.size
    this.#numbers.set(name, number)
    this.#write(encodeInterfaceBlock(name, maxFrameBytes))
    return number
  }
}
