import type { DescriptorTable } from "./descriptors.ts"
import { pollEvent, socketType } from "./linux.ts"
import { closeDescriptor, epollControl, epollCreate, epollWait } from "./system-calls.ts"

/** The size of struct epoll_event and the offset of its data, in 32-bit words. The struct is packed on x86-64 only. */
const [eventWords, dataWord] = process.arch === "x64" ? [3, 1] : [4, 2]
const maxEvents = 256
const operation = { add: 1, delete: 2 }

/**
 * A set of descriptors that is polled through one epoll descriptor. The cost of `ppoll` grows with the number of all
 * descriptors, but that of epoll only with the number of ready ones.
 */
export class EpollSet {
  readonly fd: number
  readonly #handlers = new Map<number, () => void>()
  readonly #events = new Int32Array(maxEvents * eventWords)

  private constructor(fd: number) {
    this.fd = fd
  }

  /** Creates an epoll set. Returns undefined if the kernel refuses, or if no more file descriptors can be tracked. */
  static open(descriptors: DescriptorTable): EpollSet | undefined {
    const fd = epollCreate(socketType.closeOnExec)
    if (fd < 0) return undefined
    if (descriptors.keep(fd)) return new EpollSet(fd)
    closeDescriptor(fd)
    return undefined
  }

  /** Adds a descriptor to the epoll set. Returns a function that removes it, or undefined if `epoll_ctl` fails. */
  add(fd: number, ready: () => void): (() => void) | undefined {
    const event = new Int32Array(eventWords)
    event[0] = pollEvent.in
    event[dataWord] = fd
    if (epollControl(this.fd, operation.add, fd, event) < 0) return undefined
    this.#handlers.set(fd, ready)
    return () => {
      if (this.#handlers.get(fd) !== ready) return
      this.#handlers.delete(fd)
      epollControl(this.fd, operation.delete, fd, event)
    }
  }

  /** Calls the handlers of the descriptors that are readable or have an error. Does not wait. */
  dispatch(): void {
    const count = epollWait(this.fd, this.#events, maxEvents, 0)
    for (let i = 0; i < count; i++) this.#handlers.get(this.#events[i * eventWords + dataWord] ?? -1)?.()
  }
}
