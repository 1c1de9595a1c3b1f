import { spawnSync } from "node:child_process"
import { fileURLToPath } from "node:url"
import { namespaces } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"

const main = fileURLToPath(new URL("../../../../command/cli/main.ts", import.meta.url))
const isolated = (script: string, ...args: readonly string[]) =>
  spawnSync("unshare", ["--mount", "sh", "-euc", script, "sh", ...args], { encoding: "utf8" })
/** Mounts a private file system of 16 KiB on /mnt. */
const smallDisk = "mount -t tmpfs -o size=16k tmpfs /mnt"
const test = requires(namespaces)

test("troupe collect reports a full disk and leaves no partial archive", (t) => {
  const script = `${smallDisk}; head -c 16000 /dev/zero > /mnt/full
    "$1" "$2" collect --kubeconfig /nowhere --local --out /mnt/it.tar.gz && exit 7 || code=$?
    ls /mnt; exit $code`
  const { status, stdout, stderr } = isolated(script, process.execPath, main)
  t.is(status, 1, stderr)
  t.is(stderr, "troupe: /mnt/it.tar.gz cannot be written: no space is left on the device\n")
  t.is(stdout, "full\n")
})
