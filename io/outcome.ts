import { getSystemErrorMessage, getSystemErrorName } from "node:util"
import { err } from "../common/result.ts"

/** A failed system call. `code` is the errno name, such as `ENODEV`. */
export interface SystemError {
  readonly code: string
  readonly message: string
}
export interface SyscallFailure {
  readonly ok: false
  readonly error: SystemError
}

/** The value of a successful system call, or its error. */
export type SyscallResult<T> = { readonly ok: true; readonly value: T } | SyscallFailure

export const syscallSuccess: SyscallResult<void> = { ok: true, value: undefined }

/** Converts a negative errno to a failed result. The message ends with the errno name. */
export function toSyscallFailure(operation: string, result: number): SyscallFailure {
  return err(toSystemError(operation, result))
}

export function toSystemError(operation: string, result: number): SystemError {
  const code = getSystemErrorName(result)
  return { code, message: `${operation}: ${getSystemErrorMessage(result)} (${code})` }
}

/** Like `toSyscallFailure`, but without the errno name in the message. */
export function toSyscallFailureWithoutErrnoName(operation: string, result: number): SyscallFailure {
  return err({ code: getSystemErrorName(result), message: `${operation}: ${getSystemErrorMessage(result)}` })
}
