import type { DescriptorTable } from "./descriptors.ts"
import { errno } from "./linux.ts"
import { toSyscallFailure, type SyscallResult } from "./outcome.ts"
import { closeDescriptor, socket } from "./system-calls.ts"

/**
 * Opens a socket and records it in `descriptors`, so that it does not leak if the thread dies.
 * Close it with `descriptors.close`.
 */
export function openSocket(
  descriptors: DescriptorTable,
  family: number,
  type: number,
  protocol: number,
): SyscallResult<number> {
  const fd = socket(family, type, protocol)
  if (fd < 0) return toSyscallFailure("cannot open a socket", fd)
  if (descriptors.keep(fd)) return { ok: true, value: fd }
  closeDescriptor(fd)
  return toSyscallFailure(
    "cannot open a socket because the worker thread's file descriptor table is full",
    errno.tooManyFiles,
  )
}
