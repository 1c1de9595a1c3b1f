import type { FileDescriptorTable } from "./descriptors.ts"
import { errno } from "./linux.ts"
import { toSyscallFailure, type SyscallResult } from "./outcome.ts"
import { closeFileDescriptor, socket } from "./system-calls.ts"

/**
 * Opens a socket that the caller must close with `descriptors.close`.
 * If the worker thread ends before that, the next worker finds the socket in `descriptors` and closes it.
 */
export function openSocket(
  descriptors: FileDescriptorTable,
  family: number,
  type: number,
  protocol: number,
): SyscallResult<number> {
  const fd = socket(family, type, protocol)
  if (fd < 0) return toSyscallFailure("cannot open a socket", fd)
  if (descriptors.keep(fd)) return { ok: true, value: fd }
  closeFileDescriptor(fd)
  return toSyscallFailure(
    "cannot open a socket because the worker thread's file descriptor table is full",
    errno.tooManyFiles,
  )
}
