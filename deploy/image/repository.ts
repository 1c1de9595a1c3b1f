/** Returns true for a repository with a registry host and no tag. Without a host, nodes would pull from a default registry. */
export const isQualifiedRepository = (text: string): boolean =>
  /^(?=[^/]*[.:]|localhost\/)[a-z\d][a-z\d.-]*(:\d+)?(\/[a-z\d][a-z\d._-]*)+$/.test(text)
