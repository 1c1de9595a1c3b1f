import { execFileSync } from "node:child_process"
import { temporaryDirectory } from "../../support/kubernetes/client/fake-api.ts"
import { namespaces } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(namespaces, "gcc")

const importFrom = (file: string) => `await import("${new URL(`../../../daemon/http/${file}`, import.meta.url).href}")`

/** Prints, for each host that a server is told to listen on, what it answers at four addresses. */
const script = `
  const { serveHttp, textResponse } = ${importFrom("serve.ts")}
  const { restrictToLocalClients } = ${importFrom("debug.ts")}
  for (const host of ["0.0.0.0", "::", "127.0.0.1"]) {
    const served = await serveHttp({ host, port: 0 }, [restrictToLocalClients(() => textResponse("local")), () => textResponse("public")])
    const ask = (at) => fetch("http://" + at + ":" + served.value.port).then(async (answer) => (await answer.text()).trim(), () => "-")
    console.log(host, ...(await Promise.all(["192.0.2.1", "[2001:db8::1]", "127.0.0.1", "[::1]"].map(ask))))
    await served.value.close()
  }`

function probe(preload = ""): readonly string[] {
  const shell = `ip link set lo up; ip address add 192.0.2.1 dev lo; ip address add 2001:db8::1 dev lo nodad; LD_PRELOAD=${preload} exec "$@"`
  const args = ["--net", "sh", "-ec", shell, "sh", process.execPath, "--input-type=module", "--eval", script]
  return execFileSync("unshare", args, { encoding: "utf8" }).trim().split("\n")
}

test("a port answers in both families, and what is meant for loopback stays there", (t) => {
  t.deepEqual(probe(), ["0.0.0.0 public public local local", ":: public public local local", "127.0.0.1 - - local -"])
})

test("a port opens on a kernel without IPv6", (t) => {
  // Such a kernel refuses to create the socket.
  const input = `#include <errno.h>
    #include <sys/socket.h>
    #include <sys/syscall.h>
    #include <unistd.h>
    int socket(int family, int type, int protocol) {
      return family == AF_INET6 ? (errno = EAFNOSUPPORT, -1) : syscall(SYS_socket, family, type, protocol);
    }`
  const library = `${temporaryDirectory()}/no-ipv6.so`
  execFileSync("gcc", ["-shared", "-fPIC", "-xc", "-o", library, "-"], { input })
  t.deepEqual(probe(library), ["0.0.0.0 public - local -", ":: public - local -", "127.0.0.1 - - local -"])
})
