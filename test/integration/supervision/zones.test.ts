import { execFile } from "node:child_process"
import { fileURLToPath } from "node:url"
import { promisify } from "node:util"
import { childEnvironment } from "../../support/child-environment.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(namespaces, "unshare")
const programPath = fileURLToPath(new URL("./zones-program.ts", import.meta.url))

// Both ends of the link have the same address, so only the zone tells them apart.
const devices = ["br_data", "up+1"]
const script = `ip link set lo up; ip link add ${devices[0]} type veth peer name ${devices[1]}
  for name in ${devices.join(" ")}; do ip link set $name up; ip address add fe80::1/64 dev $name nodad; done
  exec "$0" "$@"`

for (const transport of ["tcp", "bound-tcp", "udp"])
  test(`${transport} reaches a link-local address on an interface of any name`, async (t) => {
    for (const device of devices) {
      const args = ["--net", "sh", "-ec", script, process.execPath, programPath, transport, device]
      const { stdout } = await promisify(execFile)("unshare", args, { env: childEnvironment })
      t.is(stdout, `fe80::1%${device}`)
    }
  })
