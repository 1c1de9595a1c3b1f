// Puts the named test files and all that they import into Node's compile cache, without running them. Otherwise the process of
// each test file loads the type stripper, which costs more than most tests.
import { pathToFileURL } from "node:url"

const imports = process.argv.slice(2).map((file) => `import ${JSON.stringify(pathToFileURL(file))}`)
// Node compiles all modules before it links them, and runs none if that fails. ava reports the errors of a test file.
const source = [...imports, 'import { missing } from "node:os"'].join("\n")
await import(`data:text/javascript,${encodeURIComponent(source)}`).catch(() => undefined)
