const mib = 2 ** 20
/** Measured with 2,000 Services: docs/install.md. */
const leastMib = 128

/** Returns the memory limit that a speaker needs for this many Services, as docs/install.md gives it. */
export const speakerMemoryMib = (serviceCount: number): number => (serviceCount > 1_000 ? 192 : leastMib)

/**
 * Why a speaker cannot work within this memory limit of its Pod. Such a speaker is not killed. The kernel takes the pages of
 * the program out of memory and reads them again, so the speaker answers late or not at all. Undefined: the limit will do.
 */
export function tooLittleMemory(limitBytes: number): string | undefined {
  // 0: the system does not say.
  if (limitBytes === 0 || limitBytes >= leastMib * mib) return undefined
  return (
    `the memory limit of this Pod is ${Math.floor(limitBytes / mib)} MiB, and a speaker needs ${leastMib} MiB or more: ` +
    "it may answer too late, or not at all. Raise speaker.resources.limits.memory"
  )
}
