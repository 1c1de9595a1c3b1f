import path from "node:path"

/** Returns the path of one of the lab's own programs. In the npm package, the extension differs. */
export const locateProgram = (name: "main" | "node-agent" | "pass-trial"): string =>
  path.join(import.meta.dirname, name + path.extname(import.meta.filename))
