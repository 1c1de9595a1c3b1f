/**
 * Returns a function that tells whether the speaker has started together with its node. Such a speaker replaces none that
 * works better, so it need not stop a rollout by staying unready. An upgrade soon after a boot is no such start.
 * @param isInRollout Returns undefined if that is not known. It is asked until it knows, and only if the answer matters.
 */
export function createBootCheck(
  hasJustBooted: boolean,
  isInRollout: () => Promise<boolean | undefined>,
): () => Promise<boolean> {
  let known: boolean | undefined
  return async () => hasJustBooted && (known ??= await isInRollout()) === false
}
