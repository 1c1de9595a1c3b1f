/**
 * The default image repository in the source tree. `npm run release -- --repository` replaces it with a real one. The domain
 * `.invalid` never resolves (RFC 6761 §6.4), so a node cannot pull an untrusted image by this name.
 */
export const placeholderRepository = "troupe.invalid/troupe"

/** Returns true for a repository with a registry host and no tag. Without a host, nodes would pull from a default registry. */
export const isQualifiedRepository = (text: string): boolean =>
  /^(?=[^/]*[.:]|localhost\/)[a-z\d][a-z\d.-]*(:\d+)?(\/[a-z\d][a-z\d._-]*)+$/.test(text)
