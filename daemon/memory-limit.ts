const mib = 2 ** 20
/** The minimum memory limit. With 2,000 Services, a speaker worked at this limit, and stalled at 96 MiB. */
const minMib = 128

/** Returns the memory limit that each daemon needs for this many Services, after the peaks in docs/reference/sizing.md. */
export function estimateMemoryMib(serviceCount: number): { readonly speaker: number; readonly controller: number } {
  // With less, a flood of its webhook can get the controller killed (docs/reference/security.md).
  if (serviceCount <= 1_000) return { speaker: minMib, controller: 192 }
  return serviceCount <= 5_000 ? { speaker: 256, controller: 384 } : { speaker: 384, controller: 512 }
}

/**
 * Returns a warning if the speaker Pod's memory limit is too low. With such a limit, the speaker is not OOM-killed but becomes
 * very slow, because the kernel keeps evicting its code from memory.
 */
export function checkMemoryLimit(limitBytes: number): string | undefined {
  // 0 means that the limit is unknown.
  if (limitBytes === 0 || limitBytes >= minMib * mib) return undefined
  return (
    `the memory limit of this Pod is ${Math.floor(limitBytes / mib)} MiB, and a speaker needs ${minMib} MiB or more. ` +
    "A speaker with too little memory may respond late or not at all. Raise the Helm value speaker.resources.limits.memory."
  )
}
