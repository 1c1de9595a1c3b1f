import { getSystemErrorMessage, getSystemErrorName } from "node:util"
import type { NetworkError } from "../common/host-network.ts"
import { err } from "../common/result.ts"

export interface SyscallFailure {
  readonly ok: false
  readonly error: NetworkError
}

/** The value of a successful system call, or its error. */
export type SyscallResult<T> = { readonly ok: true; readonly value: T } | SyscallFailure

export const syscallSuccess: SyscallResult<void> = { ok: true, value: undefined }

/** Converts a negative errno to a failed result. The message ends with the errno name. */
export function toSyscallFailure(operation: string, result: number): SyscallFailure {
  return err(toSystemError(operation, result))
}

export function toSystemError(operation: string, result: number): NetworkError {
  const code = getSystemErrorName(result)
  return { code, message: `${operation}: ${getSystemErrorMessage(result)} (${code})` }
}

/** Like `toSyscallFailure`, but without the errno name in the message. */
export function syscallError(messagePrefix: string, negativeErrno: number): SyscallFailure {
  return err({
    code: getSystemErrorName(negativeErrno),
    message: `${messagePrefix}: ${getSystemErrorMessage(negativeErrno)}`,
  })
}
