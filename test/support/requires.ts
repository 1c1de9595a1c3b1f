import ava, { type Implementation } from "ava"
import { type Prerequisite, unmet } from "./prerequisites.ts"

type DeclareTest = (title: string, implementation: Implementation<[]>) => void

/** True in `npm run nightly`. The slowest tests of a file are declared only then, so that the gate stays short. */
export const isNightly = process.env["TROUPE_TEST_NIGHTLY"] !== undefined

/**
 * Returns a function that declares tests, like ava's `test` and `test.serial`. If a prerequisite is unmet, the tests are
 * reported as skipped, with the reason in their titles. ava runs no hooks in a file whose tests are all skipped.
 */
export function requires(...prerequisites: readonly Prerequisite[]): DeclareTest & { readonly serial: DeclareTest } {
  const reason = unmet(prerequisites)
  if (reason === undefined) return ava
  const skip: DeclareTest = (title, implementation) => ava.skip(`${title} (${reason})`, implementation)
  return Object.assign(skip, { serial: skip })
}
