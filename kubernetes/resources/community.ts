import { communitySchema as spec } from "../../config/resources/community.ts"
import { emptyStatusSchema } from "./fields.ts"
import type { CrdSpec } from "./kind.ts"

export const communityCrd: CrdSpec = {
  kind: "Community",
  plural: "communities",
  versions: [
    {
      name: "v1beta1",
      description: "Names for BGP communities.",
      isStorage: true,
      properties: { spec, status: emptyStatusSchema("Community") },
      columns: [],
    },
  ],
}
