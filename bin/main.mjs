import { existsSync } from "node:fs"
import { fileURLToPath } from "node:url"

const locate = (file) => fileURLToPath(new URL(file, import.meta.url))
const source = locate("../lab/main.ts")

/** The program of `troupe`. A checkout runs its sources. The npm package has only their bundle. */
export const main = existsSync(source) ? source : locate("../app/main.mjs")

if (!existsSync(main)) {
  console.error("Troupe was installed from Git without its script `prepare`, which builds it. Let npm run that script.")
  process.exit(1)
}
