/**
 * The BGP backends of `METALLB_BGP_TYPE`. `metallb-native` has the restrictions of MetalLB's native mode, for clusters that run
 * both MetalLB and Troupe speakers. The command's help names them, and must not load their rules.
 */
export const bgpModes = ["native", "frr", "frr-k8s", "metallb-native"] as const
