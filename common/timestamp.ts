/** Formats Unix milliseconds as `metav1.Time`, in whole seconds. */
export const formatTimestamp = (wallMs: number): string => new Date(wallMs).toISOString().replace(/\.\d+Z$/, "Z")
