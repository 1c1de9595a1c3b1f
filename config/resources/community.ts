import { arrayField, objectField, stringField } from "./schema.ts"

/** The schema of a Community's `spec`. */
export const communitySchema = objectField("Community aliases that any BGPAdvertisement can use.", {
  communities: arrayField(
    objectField(
      {},
      {
        name: stringField("The alias."),
        value: stringField("The community: 65000:1, or large:65000:1:2 for a large community (RFC 8092)."),
      },
    ),
  ),
})
