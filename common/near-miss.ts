/**
 * Returns the known word that is one slip from `word`: a letter too many, too few or wrong, or two that are swapped. Case and
 * punctuation do not count.
 */
export function findNearMiss(word: string, known: readonly string[]): string | undefined {
  const typed = toLetters(word)
  return known.find((candidate) => isOneSlip(typed, toLetters(candidate)))
}

const toLetters = (word: string): string => word.toLowerCase().replaceAll(/[^a-z\d]/g, "")

function isOneSlip(a: string, b: string): boolean {
  let at = 0
  while (at < a.length && a[at] === b[at]) at++
  const isSameFrom = (inA: number, inB: number) => a.slice(at + inA) === b.slice(at + inB)
  const isSwap = a[at] === b[at + 1] && a[at + 1] === b[at] && isSameFrom(2, 2)
  return isSameFrom(1, 1) || isSameFrom(1, 0) || isSameFrom(0, 1) || isSwap
}
