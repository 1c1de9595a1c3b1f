/** The API group of Troupe's own resources, and the prefix of its annotations, labels, taints and conditions. */
export const apiGroup = "troupe.dev"
