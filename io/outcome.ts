import { getSystemErrorMessage, getSystemErrorName } from "node:util"

/** A failed system call. `code` is the errno name, such as `ENODEV`. */
export interface SystemError {
  readonly code: string
  readonly message: string
}
export type SyscallResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: SystemError }

export const done: SyscallResult<void> = { ok: true, value: undefined }

/** Converts a negative errno to a failed result. The message ends with the errno name. */
export function syscallFailure(operation: string, result: number): { readonly ok: false; readonly error: SystemError } {
  return { ok: false, error: systemError(operation, result) }
}

export function systemError(operation: string, result: number): SystemError {
  const code = getSystemErrorName(result)
  return { code, message: `${operation}: ${getSystemErrorMessage(result)} (${code})` }
}

/** Like `syscallFailure`, but without the errno name in the message. */
export function plainSyscallFailure(
  operation: string,
  result: number,
): { readonly ok: false; readonly error: SystemError } {
  return {
    ok: false,
    error: { code: getSystemErrorName(result), message: `${operation}: ${getSystemErrorMessage(result)}` },
  }
}
