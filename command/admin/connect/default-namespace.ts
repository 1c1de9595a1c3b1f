/** The namespace in which Troupe is installed by default. It is the same as MetalLB's. */
export const defaultInstallNamespace = "metallb-system"
