/** Gives the attributes in the output of `birdc show route all` their names of BIRD 2, such as `BGP.med` for BIRD 3's `bgp_med`. */
export const withBird2Names = (shown: string): string =>
  shown.replaceAll("\tbgp_path:", "\tbgp_as_path:").replaceAll("\tbgp_", "\tBGP.")
