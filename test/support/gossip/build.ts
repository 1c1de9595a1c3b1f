import path from "node:path"
import { defineGoPrograms, getFastBuildFlags } from "../../dev-cluster/programs/go-build.ts"

/** A ring member with the real memberlist library. Its program is named `memberlist`. */
export const memberlistPrograms = defineGoPrograms({
  directory: path.join(import.meta.dirname, "memberlist"),
  name: "memberlist",
  sources: ["go.mod", "go.sum", "main.go"],
  flags: getFastBuildFlags(),
  packages: ["."],
})
