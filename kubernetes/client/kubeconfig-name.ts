import path from "node:path"

/** Names kubeconfig files in an error message. */
export const describeKubeconfig = (files: readonly string[]): string => `kubeconfig ${files.join(path.delimiter)}`
