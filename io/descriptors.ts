import fs from "node:fs"
import { closeDescriptor } from "./system-calls.ts"

/** Records a worker thread's open file descriptors in shared memory, so that they can be closed after the thread dies. */
export class DescriptorTable {
  /** Each slot stores `fd + 1` for an open file descriptor, so that 0 can mark a free slot. */
  readonly #slots: Int32Array

  constructor(shared: SharedArrayBuffer) {
    this.#slots = new Int32Array(shared)
  }

  /**
   * Adds an open file descriptor to the table.
   * Returns false if the table is full. The caller must then close the descriptor.
   */
  keep(fd: number): boolean {
    // Store `fd + 1` in a free slot of the thread's table of open file descriptors. A free slot contains 0.
    // If the thread is terminated between opening `fd` and this line, `fd` is never closed.
    return this.#replace(0, fd + 1)
  }

  /** Stops tracking a file descriptor and then closes it. The order matters, because the kernel may reuse the number at once. */
  close(fd: number): void {
    if (this.#replace(fd + 1, 0)) closeDescriptor(fd)
  }

  /** Like `close`, but on libuv's thread pool. Closing a packet socket blocks for an RCU grace period (tens of milliseconds). */
  closeInBackground(fd: number): void {
    if (this.#replace(fd + 1, 0)) fs.close(fd, () => undefined)
  }

  #replace(before: number, after: number): boolean {
    const slot = this.#slots.indexOf(before)
    return slot >= 0 && Atomics.compareExchange(this.#slots, slot, before, after) === before
  }
}

/** Allocates the shared memory in which a worker thread records its open file descriptors. */
export function createDescriptorTable(maxOpenDescriptors = 8192): SharedArrayBuffer {
  return new SharedArrayBuffer(maxOpenDescriptors * Int32Array.BYTES_PER_ELEMENT)
}

/** Closes the file descriptors of an exited thread, and returns how many it closed. Call it only after the `exit` event. */
export function closeLeakedDescriptors(descriptorTable: SharedArrayBuffer): number {
  const slots = new Int32Array(descriptorTable)
  let closed = 0
  for (let slot = 0; slot < slots.length; slot++) {
    const fd = Atomics.exchange(slots, slot, 0) - 1
    if (fd < 0) continue
    closeDescriptor(fd)
    closed++
  }
  return closed
}
