import anyTest from "ava"
import { execFileSync } from "node:child_process"
import { networkInterfaces } from "node:os"
import { birdRouter, frrRouter } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { network } from "../../../support/session/network.ts"
import { addLink, cleanUp, Frr } from "../../../support/session/routers.ts"
import { startSpeaker } from "../../../support/session/system.ts"
import { until } from "../../../support/until.ts"

anyTest.after.always(cleanUp)

const live = requires(birdRouter, frrRouter).serial

const prefixes = ["198.51.100.7/32", "2001:db8:7::1/128"]

live("an unnumbered FRR discovers the speaker by Router Advertisements, and accepts its routes", async (t) => {
  const link = addLink({ ipv4: false })
  const { device } = link
  const linkLocal = (): string =>
    networkInterfaces()[device]?.find(({ address }) => address.startsWith("fe80:"))?.address ?? "none"
  // With an IPv4 address in a /30, FRR would derive its neighbor's address and ignore Router Advertisements.
  execFileSync("ip", ["-n", link.namespace, "addr", "del", `${link.theirs}/30`, "dev", "up0"])
  const frr = new Frr(link, { asn: 64513, peerAsn: 64512, families: ["ipv4", "ipv6"], unnumbered: true })
  await frr.start()

  const speaker = startSpeaker({ parts: { network } })
  t.teardown(() => speaker.system.stop())
  speaker.want({
    name: "router",
    session: {
      myASN: 64512,
      peerASN: 64513,
      address: device,
      interface: device,
      port: 179,
      holdSeconds: 90,
      families: ["ipv4", "ipv6"],
      routerId: "192.0.2.77",
    },
    routes: [{ localPref: 0, communities: [], prefixes }],
  })

  await speaker.reached("router", "established", 60_000)
  await until(() => prefixes.every((prefix) => frr.route(prefix) !== ""), "routes")
  for (const prefix of prefixes) t.true(frr.route(prefix).includes(linkLocal()), frr.route(prefix))
  // The Router Advertisements must not create a default route.
  const routes = execFileSync("ip", ["-n", link.namespace, "-6", "route", "show", "default"], { encoding: "utf8" })
  t.is(routes.trim(), "")

  // The advertiser recovers from a link flap without a notification.
  const countLogLines = (prefix: string): number =>
    speaker.lines.filter(({ message }) => message.startsWith(prefix)).length
  const [failed, began] = [countLogLines("cannot send Router Adv"), countLogLines("sending Router Adv")]
  t.is(began, 1)
  const ip = (...args: string[]): void => void execFileSync("ip", args)
  ip("link", "set", device, "down")
  await until(() => countLogLines("cannot send Router Adv") > failed, "noticed")
  ip("link", "set", device, "up")
  await until(() => countLogLines("sending Router Adv") > began, "sent again")
  t.not(linkLocal(), "none")
  await frr.stop()
})
