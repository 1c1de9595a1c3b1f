// The BGP thread, which stops responding once a file with the ID of this process exists. It deletes the file, so that its successor runs.
import fs from "node:fs"
import os from "node:os"
import "../../../support/session/bgp-thread.ts"

const file = `${os.tmpdir()}/troupe-hang-${process.pid}`
setInterval(() => {
  if (!fs.existsSync(file)) return
  fs.rmSync(file)
  Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0)
}, 50)
