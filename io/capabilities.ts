import { syscallSuccess, toSyscallFailure, type SyscallResult } from "./outcome.ts"
import { getCapabilities, setCapabilities } from "./system-calls.ts"

/** `_LINUX_CAPABILITY_VERSION_3` of linux/capability.h: two sets of 32 capabilities each. */
const version = 0x20080522

/** Activates the Linux capabilities that the calling thread is permitted to use, such as NET_RAW. */
export function usePermittedCapabilities(): SyscallResult<void> {
  const header = Buffer.alloc(8)
  header.writeUInt32LE(version, 0)
  // Two `__user_cap_data_struct` entries, each with 32 bits of the effective, permitted and inheritable capability sets.
  const sets = Buffer.alloc(24)
  const status = getCapabilities(header, sets)
  if (status < 0) return toSyscallFailure("cannot read the Linux capabilities of this thread", status)
  // Make the permitted Linux capabilities effective. The image's Node.js binary does not do so at startup,
  // because it must also start in containers that lack them.
  for (const set of [0, 12]) sets.writeUInt32LE(sets.readUInt32LE(set + 4), set)
  const result = setCapabilities(header, sets)
  return result < 0
    ? toSyscallFailure("cannot enable the permitted Linux capabilities, such as NET_RAW", result)
    : syscallSuccess
}
