import { getSystemErrorMessage, getSystemErrorName } from "node:util"

/** A failed system call. `code` is the errno name, such as `ENODEV`. */
export interface SystemError {
  readonly code: string
  readonly message: string
}
export type SyscallResult<T> =
  | { readonly ok: true; readonly value: T }
  | { readonly ok: false; readonly error: SystemError }

export const syscallSuccess: SyscallResult<void> = { ok: true, value: undefined }

/** Converts a negative errno to a failed result. The message ends with the errno name. */
export function toSyscallFailure(
  operation: string,
  result: number,
): { readonly ok: false; readonly error: SystemError } {
  return { ok: false, error: toSystemError(operation, result) }
}

export function toSystemError(operation: string, result: number): SystemError {
  const code = getSystemErrorName(result)
  return { code, message: `${operation}: ${getSystemErrorMessage(result)} (${code})` }
}

/** Like `toSyscallFailure`, but without the errno name in the message. */
export function toPlainSyscallFailure(
  operation: string,
  result: number,
): { readonly ok: false; readonly error: SystemError } {
  return {
    ok: false,
    error: { code: getSystemErrorName(result), message: `${operation}: ${getSystemErrorMessage(result)}` },
  }
}
