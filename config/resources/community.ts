import { list, object, text } from "./schema.ts"

/** The schema of a Community's `spec`. */
export const community = object("Community aliases that any BGPAdvertisement can use.", {
  communities: list(
    object(
      {},
      {
        name: text("The alias."),
        value: text("The community: 65000:1, or large:65000:1:2 for a large community (RFC 8092)."),
      },
    ),
  ),
})
