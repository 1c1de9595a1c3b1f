import { encodeSockFprog } from "../../../io/packet-socket.ts"
import { getBufferAddress } from "../../../io/system-calls.ts"
import { listCleanPages } from "../../../io/unused-memory.ts"
import { linux } from "../../support/prerequisites.ts"
import { requires } from "../../support/requires.ts"

const test = requires(linux)

test("a filter's program lies in the buffer that the system call gets, so it cannot be collected early", (t) => {
  for (const length of [8, 800]) {
    const program = Buffer.alloc(length, 7)
    const memory = encodeSockFprog(program)
    t.deepEqual(memory.subarray(Number(memory.readBigUInt64LE(8) - getBufferAddress(memory))), program)
  }
})

test("modified pages of the executable are kept, also when they are in swap", (t) => {
  const mapping = (at: number, anonymous: number, swap: number) =>
    `${at}000-${at}800 r--p 00000000 fe:00 12    /bin/node\nAnonymous:   ${anonymous} kB\nSwap:   ${swap} kB\n`
  const smaps = mapping(1, 0, 0) + mapping(2, 4, 0) + mapping(3, 0, 4)
  t.deepEqual(listCleanPages(smaps, "/bin/node"), [{ address: 0x1000n, length: 0x800 }])
})
