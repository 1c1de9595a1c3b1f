import path from "node:path"

const extension = path.extname(import.meta.filename)

/** Returns the path of a program that the lab starts. The npm package has their bundles, all in one folder. */
export const locateProgram = (name: "main" | "node-agent" | "pass-trial"): string =>
  path.join(import.meta.dirname, name === "main" && extension !== ".mjs" ? ".." : ".", name + extension)
