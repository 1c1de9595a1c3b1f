import { arraySchema, objectSchema, stringSchema } from "./schema.ts"

/** The schema of a Community's `spec`. */
export const communitySchema = objectSchema("Community aliases that any BGPAdvertisement can use.", {
  communities: arraySchema(
    objectSchema(
      {},
      {
        name: stringSchema("The name that a BGPAdvertisement can use for the community."),
        value: stringSchema("The community: 65000:1, or large:65000:1:2 for a large community (RFC 8092)."),
      },
    ),
    "The communities that get a name.",
  ),
})
