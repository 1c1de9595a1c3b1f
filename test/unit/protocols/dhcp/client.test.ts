import test from "ava"
import { ClientDriver, startBound, toIp } from "../../../support/address-source/client.ts"

const rogue = { server: toIp(66) }
const phone = { mac: "phone" }
const [renewal, discovery] = ["a request 100", "a discover 100"]

/** Returns a client whose new slot `a` has sent its first DISCOVER, and got this offer. */
function startOffered(host: number, fields = {}): ClientDriver {
  const client = new ClientDriver({ a: undefined })
  client.run()
  client.answer("offer", host, fields)
  return client
}

/** Returns a client whose lease `a` is being renewed, with this many packets unanswered. */
function startAsking(packets = 1): ClientDriver {
  const client = startBound()
  client.next(packets)
  return client
}

/** Refuses the renewal that was just sent, and the request that follows the offer of another address. */
function refuse(client: ClientDriver, host = 101): void {
  client.answer("nak")
  client.run()
  client.answer("offer", host)
  client.run()
  client.answer("nak")
}

// New leases

test("a new Service gets an address that was probed, offered and granted", (t) => {
  const client = startOffered(100)
  t.like(client.sent, [{ type: "discover" }])
  t.deepEqual([client.run(500), client.run()], [["probe 100"], ["a request 100 to 1"]])
  client.answer("ack", 100)
  t.like(client.lease(), { host: 100, grant: { server: toIp(1), leaseSeconds: 3_600 } })
})

test("an ACK gives no Service an address that was not probed and requested", (t) => {
  const client = startOffered(100)
  client.answer("ack", 100)
  client.next(2)
  client.answer("ack", 101)
  client.answer("ack")
  t.like(client.lease(), { host: undefined, grant: undefined })
})

test("two Services never get one address, although the server offers it twice", (t) => {
  const client = new ClientDriver({ a: undefined, b: undefined })
  client.next(2)
  for (const mac of ["a", "b"]) client.answer("offer", 100, { mac })
  client.next(4)
  for (const mac of ["a", "b"]) client.answer("ack", 100, { mac })
  t.deepEqual([client.lease("a").host, client.lease("b").host], [100, undefined])
  t.deepEqual(client.next(), ["b discover"])
  client.answer("offer", 100, { mac: "b" })
  t.deepEqual([client.run(1_000), client.lease("b").problem], [[], "taken"])
})

test("an address outside the subnet is neither probed nor requested, and the condition says why", (t) => {
  const client = startOffered(300)
  t.deepEqual([client.run(1_000), client.lease().problem], [[], "outside"])
})

for (const [owner, host] of Object.entries({ "a node": 11, "the server": 1, "the router": 2 }))
  test(`no Service takes the address of ${owner}, even if that answers no probe`, (t) => {
    const client = startOffered(host, { router: toIp(2) })
    t.deepEqual([client.run(2_000), client.lease().problem], [[`probe ${host}`], "taken"])
  })

test("an address that another host has is declined, and the server gets ten seconds of rest", (t) => {
  const client = startOffered(100)
  client.run()
  client.step({ kind: "claimed", address: toIp(100) })
  t.deepEqual([client.run(10_000), client.lease().problem], [["a decline 100 to 1"], "answered"])
  t.deepEqual(client.run(), ["a discover"])
})

test("a server that keeps offering used addresses loses them ever more slowly", (t) => {
  const client = new ClientDriver({ a: undefined })
  client.next(4)
  client.answer("offer", 100)
  client.run()
  client.step({ kind: "claimed", address: toIp(100) })
  t.deepEqual(client.run(60_000), ["a decline 100 to 1"])
})

test("ARP for another address, or after the probe, costs no Service its offer", (t) => {
  const client = startOffered(100)
  client.run()
  client.step({ kind: "claimed", address: toIp(101) })
  t.deepEqual(client.next(), ["a request 100 to 1"])
  client.step({ kind: "claimed", address: toIp(100) })
  t.deepEqual(client.run(1_000), [])
})

test("a second offer, and another server's NAK, do not disturb the request for the first offer", (t) => {
  const client = startOffered(100)
  client.configure({ a: undefined }, [1, 2])
  client.answer("offer", 101)
  t.deepEqual(client.next(2), ["probe 100", "a request 100 to 1"])
  client.answer("nak", undefined, { server: toIp(2) })
  t.deepEqual([client.run(1_000), client.lease().problem], [[], undefined])
})

test("a Service whose offer is withdrawn asks for a new one, and not for that one again", (t) => {
  const client = startOffered(100)
  client.next(2)
  client.answer("nak")
  t.deepEqual(client.run(), ["a discover"])
})

test("the other server of a failover pair learns how long a Service has waited, a REQUEST repeats its DISCOVER's time, and a renewal counts anew", (t) => {
  const client = new ClientDriver({ a: 100 })
  client.next(3)
  client.answer("offer", 100)
  client.next()
  client.answer("ack", 100)
  client.next()
  t.deepEqual(
    client.sent.map(({ elapsedSeconds }) => elapsedSeconds),
    [0, 4, 12, 4, 0],
  )
})

// Renewals

for (const [title, fields, seconds] of [
  ["a short lease is renewed before it ends", { leaseSeconds: 20 }, 10],
  ["the server's renewal time is obeyed", { renewSeconds: 30 }, 30],
  ["a rebooted server knows a long lease again within a minute", {}, 60],
  ["a lease of a second causes no flood", { leaseSeconds: 1 }, 2],
] as const)
  test(title, (t) => {
    const client = startAsking()
    client.answer("ack", 100, fields)
    t.is(client.dueInMs(), seconds * 1_000)
  })

for (const [count, seconds] of [
  [10, 100],
  [40, 300],
] as const)
  test(`${count} leases spare the server's log, and are renewed every ${seconds} s`, (t) => {
    const client = startBound(Object.fromEntries(Array.from({ length: count }, (_, i) => [`m${i}`, 100 + i])))
    t.is(client.dueInMs(), seconds * 1_000 - (count - 1) * 200)
  })

test("a switch that limits DHCP sees five packets a second, and no Service waits behind another's retries", (t) => {
  const client = new ClientDriver({ a: 100, b: 101 })
  t.deepEqual(client.run(100), [renewal])
  t.is(client.step({ kind: "timer" }), undefined)
  t.deepEqual(client.run(101), ["b request 101"])
  t.is(new ClientDriver({}).step({ kind: "timer" }), undefined)
})

test("a silent server takes no address away, is asked in both ways, and is reported after two lost packets", (t) => {
  const client = startBound()
  t.deepEqual([client.next(2), client.lease().problem], [[renewal, discovery], undefined])
  t.deepEqual(client.next(2), [renewal, discovery])
  t.like(client.lease(), { host: 100, problem: "silent" })
  client.answer("ack", 100)
  t.deepEqual([client.next(2), client.lease().problem], [[renewal, discovery], undefined])
  client.next()
  t.is(client.lease().problem, "silent")
})

test("a slow server's answer to an earlier packet renews the lease, but a replay from the last renewal does not", (t) => {
  const client = startAsking(3)
  const [replayed = 0, first = 0] = client.sent.map(({ xid }) => xid)
  client.answer("ack", 100, { xid: replayed })
  t.is(client.lease().problem, "silent")
  client.answer("ack", 100, { xid: first })
  t.is(client.lease().problem, undefined)
})

test("an ACK without a lease time or without a server renews nothing", (t) => {
  const client = startAsking(3)
  client.answer("ack", 100, { leaseSeconds: 0 })
  const { xid = 0 } = client.sent.at(-1) ?? {}
  client.step({ kind: "received", message: { type: "ack", mac: "a", xid, yourAddress: toIp(100), leaseSeconds: 60 } })
  t.is(client.lease().problem, "silent")
})

test("an answer that nobody waits for does not disturb a renewed lease", (t) => {
  const client = startBound()
  client.answer("nak")
  t.is(client.lease().problem, undefined)
})

test("renewals cost no write until a third of the lease has passed, or another server grants it", (t) => {
  const client = startBound({ a: 100 }, [1, 2])
  const renew = (fields = {}) => {
    client.next()
    client.answer("ack", 100, fields)
    return client.lease().grant
  }
  const { grant } = client.lease()
  t.deepEqual(renew(), grant)
  t.like(renew({ leaseSeconds: 600 }), { leaseSeconds: 600 })
  t.like(renew({ leaseSeconds: 600, server: toIp(2) }), { server: toIp(2) })
})

test("a server that has forgotten a lease grants it again at once, without a probe that the Service would answer", (t) => {
  const client = startAsking()
  client.answer("nak")
  t.deepEqual([client.run(), client.lease().problem], [[discovery], undefined])
  client.answer("offer", 100)
  t.deepEqual(client.run(), ["a request 100 to 1"])
  client.answer("ack", 100)
  t.is(client.dueInMs(), 60_000)
})

test("a server that refuses everything causes no flood, and is reported until it falls silent", (t) => {
  const client = startAsking(2)
  client.answer("nak")
  for (let round = 0; round < 4; round++) {
    client.answer("nak")
    t.deepEqual([client.run(1_000), client.lease().problem], [[], "nak"])
    client.next(4)
    t.is(client.lease().problem, "nak")
    client.answer("nak")
  }
  client.next(5)
  t.is(client.lease().problem, "silent")
})

test("a server that offers but never grants is reported", (t) => {
  const client = startAsking()
  for (const _ of [1, 2]) {
    client.answer("offer", 100)
    client.next(2)
  }
  t.is(client.lease().problem, "silent")
})

test("an echo of the client's own request does not hide that the server is silent", (t) => {
  const client = startAsking(2)
  client.answer("nak")
  for (let i = 0; i < 5; i++) {
    client.answer("request")
    client.next()
  }
  t.is(client.lease().problem, "silent")
})

// Moves

test("a Service keeps its address if the server offers another, but grants the old one on request", (t) => {
  const client = startAsking(2)
  client.answer("offer", 101)
  t.deepEqual(client.run(), ["a request 100 to 1"])
  client.answer("ack", 100)
  t.deepEqual(client.run(2_200), [renewal])
})

test("a request for the old address that gets no answer moves nothing, and the renewals go on", (t) => {
  const client = startAsking(2)
  client.answer("offer", 101)
  t.deepEqual(client.next(2), ["a request 100 to 1", renewal])
})

test("a Service moves only after three refusals, 4 s apart", (t) => {
  const client = startAsking()
  for (const _ of [1, 2]) {
    refuse(client)
    // More forged answers do not shorten the wait.
    client.answer("nak")
    client.answer("offer", 101)
    t.deepEqual([client.run(4_000), client.run(), client.lease().problem], [[], [renewal], undefined])
  }
  refuse(client)
  t.deepEqual(client.next(2), ["probe 101", "a request 101 to 1"])
  client.answer("ack", 101)
  t.like(client.lease(), { host: 101, grant: { expiresMs: client.nowMs + 3_600_000 } })
})

test("a forger who answers first moves no Service while the real server's late grants arrive", (t) => {
  const client = startBound()
  for (let round = 0; round < 4; round++) {
    t.deepEqual(client.next(), [renewal])
    refuse(client)
    t.deepEqual(client.run(3_000), [])
    client.answer("ack", 100)
    t.is(client.dueInMs(), 60_000)
  }
})

test("a late NAK for the renewal does not count as a refusal of the request that follows an offer", (t) => {
  const client = startAsking(2)
  client.answer("offer", 101)
  client.answer("nak")
  t.deepEqual(client.run(), ["a request 100 to 1"])
})

test("a Service follows a reservation in dnsmasq, which grants the old address on request but does not renew it", (t) => {
  const client = startAsking(2)
  client.answer("offer", 101)
  client.next()
  client.answer("ack", 100)
  for (const _ of [1, 2, 3]) {
    t.deepEqual(client.next(), [renewal])
    client.answer("nak")
    client.next()
    client.answer("offer", 101)
  }
  t.deepEqual(client.next(2), ["probe 101", "a request 101 to 1"])
  client.answer("ack", 101)
  // The next reboot of the server is a new case.
  client.next()
  client.answer("nak")
  client.next()
  client.answer("offer", 102)
  t.deepEqual(client.run(), ["a request 101 to 1"])
})

// Other servers

test("a rogue server gives no address, and is named only while the real one is silent", (t) => {
  const client = startAsking(2)
  client.answer("offer", 101, rogue)
  t.deepEqual([client.lease().problem, client.next()], [undefined, [renewal]])
  for (let i = 0; i < 6; i++) {
    client.answer("offer", 101, rogue)
    client.answer("offer", 101, { server: toIp(67) })
    client.next()
    t.like(client.lease(), { problem: "unknown-server", from: "66" })
  }
})

test("a server that has left is not named for ever because a third one answers", (t) => {
  const client = startAsking(3)
  client.answer("offer", 101, rogue)
  for (let i = 0; i < 6; i++) {
    client.next()
    client.answer("offer", 101, { server: toIp(67) })
  }
  t.is(client.lease().from, "67")
})

test("without a list, a second server gives no address while the first renews, but does once that is silent", (t) => {
  const client = startBound({ a: 100 }, [])
  client.configure({ a: 100, b: undefined }, [])
  const offer = () => {
    client.answer("offer", 101, { ...rogue, mac: "b" })
    return client.run().includes("probe 101")
  }
  client.run()
  t.false(offer())
  client.run(80_000)
  t.true(offer())
})

test("a server that the user adds is asked at once, but only for leases that wait for it", (t) => {
  const client = startAsking(3)
  client.configure({ a: 100 }, [1, 2])
  t.deepEqual(client.run(), [])
  client.answer("offer", 101, rogue)
  client.configure({ a: 100 }, [1, 2])
  t.deepEqual(client.run(), [])
  client.configure({ a: 100 }, [1, 66])
  t.deepEqual(client.run(4_200), [renewal, discovery])
})

// Other hosts, and the link

test("a host that joins gets no Service's address from a rebooted server, and causes renewals once a minute", (t) => {
  const client = startBound()
  const join = () => {
    client.answer("discover", undefined, phone)
    const packets = client.run()
    client.answer("ack", 100)
    return packets
  }
  t.deepEqual(join(), [renewal])
  client.run(59_000)
  t.deepEqual(join(), [])
  client.next()
  client.answer("ack", 100)
  t.deepEqual(join(), [renewal])
})

test("another speaker's DISCOVER for a lease, and other hosts' renewals, cause no packets", (t) => {
  const client = startBound({ a: 100, b: 101 })
  client.answer("discover", undefined, { xid: 0 })
  client.answer("ack", 150, phone)
  t.deepEqual(client.run(30_000), [])
})

for (const [type, fields] of [
  ["request", { requestedAddress: toIp(100) }],
  ["offer", { yourAddress: toIp(100) }],
] as const)
  test(`another host's ${type} of a Service's address causes a renewal, at most every ten seconds`, (t) => {
    const client = startBound()
    client.answer(type, undefined, { ...phone, ...fields })
    t.deepEqual([client.run(10_000), client.run()], [[], [renewal]])
    client.answer(type, undefined, { ...phone, ...fields })
    t.deepEqual(client.run(1_000), [])
  })

test("a host that asks for a Service's address does not delay a renewal", (t) => {
  const client = new ClientDriver({ a: 100 })
  client.answer("offer", 100, phone)
  t.deepEqual(client.run(), [renewal])
  client.answer("ack", 100, { leaseSeconds: 6 })
  client.answer("offer", 100, phone)
  t.is(client.dueInMs(), 3_000)
})

for (const problem of ["silent", "unknown-server"])
  test(`when the link returns, a lease with the problem ${problem} is asked for at once`, (t) => {
    const client = startAsking(5)
    if (problem !== "silent") client.answer("offer", 101, rogue)
    client.step({ kind: "link-up" })
    t.deepEqual(client.run(4_200), [renewal, discovery])
  })

test("a link that returns twice does not put the first lease before those that still wait", (t) => {
  const client = startBound({ a: 100, b: 101 })
  for (const mac of ["a", "b"]) {
    client.step({ kind: "link-up" })
    t.is(client.run()[0]?.[0], mac)
    client.answer("ack", 100)
  }
})

test("a flapping link neither hurries a server that refuses, nor cuts a probe short", (t) => {
  const refused = startAsking(2)
  refused.answer("nak")
  const probing = new ClientDriver({ a: undefined })
  probing.next(3)
  probing.answer("offer", 100)
  probing.run()
  for (const client of [refused, probing]) {
    client.step({ kind: "link-up" })
    t.deepEqual(client.run(), [])
  }
})

test("when a silent server returns, it learns of all leases at once", (t) => {
  const client = startBound({ a: 100, b: 101 })
  client.next(8)
  client.answer("discover", undefined, { mac: "b" })
  t.deepEqual(client.run(1_000), [])
  client.answer("ack", 100)
  t.deepEqual(client.run(1_000), ["b request 101"])
  client.answer("discover", undefined, phone)
  t.deepEqual(client.run(), [renewal], "a host that joins now still causes renewals")
})

test("a new lease that took long causes no renewals", (t) => {
  const client = startBound({ b: 101 })
  client.configure({ b: 101, a: undefined })
  client.next(3)
  client.answer("offer", 100)
  client.next(2)
  client.answer("ack", 100)
  t.deepEqual(client.run(1_000), [])
})

// The controller's wishes

test("a Service's name reaches the server at once, but a name that stays or goes causes no packet", (t) => {
  const client = startBound()
  client.configure({ a: 100 }, [1], "wiki")
  t.deepEqual([client.run(), client.sent.at(-1)?.hostname], [[renewal], "wiki"])
  client.configure({ a: 100 }, [1], "mail")
  t.deepEqual(client.run(), [renewal])
  client.answer("ack", 100)
  for (const hostname of ["mail", undefined]) client.configure({ a: 100 }, [1], hostname)
  t.deepEqual(client.run(1_000), [])
})

test("a new name costs no Service its offer", (t) => {
  const client = startOffered(100)
  client.configure({ a: undefined }, [1], "wiki")
  t.deepEqual(client.next(2), ["probe 100", "a request 100 to 1"])
})

test("a controller that lags behind takes no lease back, but the address that another speaker got is renewed", (t) => {
  const client = startAsking()
  for (const _ of [1, 2, 3]) {
    refuse(client)
    client.next()
  }
  client.next()
  client.answer("ack", 101)
  client.configure({ b: 150, a: 100 })
  client.run()
  for (const host of [100, undefined, 101]) {
    client.configure({ b: 150, a: host })
    t.deepEqual([client.run(), client.lease().host], [[], 101])
  }
  client.configure({ a: 102 })
  t.deepEqual(client.run(), ["a request 102"])
})

test("a lease is released once, before another MAC asks for its address, and only if it was granted", (t) => {
  const client = startBound()
  client.configure({ a: 100, unconfirmed: 101 })
  client.configure({ b: 100 })
  client.answer("ack", 100)
  t.deepEqual(client.run(1_000), ["a release 100 to 1", "b request 100"])
})

test("a lease that is wanted again before its RELEASE stays", (t) => {
  const client = startBound()
  client.configure({})
  client.configure({ a: 100 })
  t.deepEqual(client.run(1_000), [renewal])
})
