import { execFileSync } from "node:child_process"
import { existsSync, readFileSync, writeFileSync } from "node:fs"
import { setTimeout } from "node:timers/promises"
import { buildFrrConfiguration } from "../../../../actors/frr/neighbors.ts"
import type { FrrStatus } from "../../../../config/frr-host.ts"
import { queryFrr } from "../../../../daemon/frr/vty.ts"
import { frrSidecar } from "../../../support/prerequisites.ts"
import { requires } from "../../../support/requires.ts"
import { until } from "../../../support/until.ts"
import { startFrrSidecar } from "../../../support/frr/sidecar.ts"
import { exampleRouter, withSession } from "../../../support/frr/examples.ts"
import { frrAndRouter, routeAt, routesAt } from "../../../support/frr/network.ts"

const test = requires(frrSidecar).serial

test("routes reach the router through FRR, and stay if FRR rejects a file", async (t) => {
  t.timeout(180_000)
  const site = await frrAndRouter((end) => t.teardown(end))
  // The router accepts only packets from a directly connected peer.
  const routerFile = `${site.shared}/bird.conf`
  writeFileSync(routerFile, readFileSync(routerFile, "utf8").replace("error wait", "ttl security on; error wait"))
  execFileSync("birdc", ["-s", site.routerControl, "configure"])

  const { host, files, output, stop } = await startFrrSidecar(site)
  t.teardown(stop)
  const seen: FrrStatus[] = []
  host.follow((one) => seen.push(one))
  const now = () => seen.at(-1)

  const want = (...prefixes: string[]): void =>
    host.desire(
      buildFrrConfiguration([
        {
          ...exampleRouter,
          session: { ...exampleRouter.session, connectSeconds: 1, ttlSecurityHops: 1 },
          routes: [{ localPref: 0, communities: ["64512:10"], med: 7, prepend: 1, prefixes }],
        },
      ]).configuration,
    )
  const has = (prefix: string) => routeAt(site, prefix).includes("BGP.as_path: 64512")

  want("198.51.100.7/32")
  t.false(
    existsSync(files.configuration),
    "lines of the user may be in force: nothing is written before they are known",
  )

  host.extras("")
  await until(
    () => has("198.51.100.7/32"),
    () => `the route is at the router: ${output()}`,
  )
  const route = routeAt(site, "198.51.100.7/32")
  for (const attribute of ["as_path: 64512 64512", "med: 7", "community: (64512,10)"])
    t.true(route.includes(`BGP.${attribute}\n`), `${attribute} in ${route}`)

  const session = () => now()?.sessions.get("192.0.2.254")
  await until(
    () => session()?.prefixesSent === 1,
    () => `FRR reports it: ${JSON.stringify(session())}`,
    30_000,
  )
  t.is(session()?.state, "established")
  t.true((session()?.messages?.sent.opens ?? 0) > 0)

  host.extras("router bgp 64512\n  neighbor 192.0.2.254 password-of secret\n")
  await until(
    () => now()?.problem !== undefined,
    () => `FRR refuses it: ${output()}`,
  )
  t.regex(now()?.problem ?? "", /^FRR rejected the configuration and keeps the last valid one: line \d+: /)
  t.true(has("198.51.100.7/32"))
  t.is(session()?.state, "established")

  host.extras("")
  want("198.51.100.8/32")
  await until(() => has("198.51.100.8/32") && !has("198.51.100.7/32"), "the other route instead")
  await until(() => now()?.problem === undefined, "nothing is wrong any more", 30_000)
  // The status comes from a file, and the reloader's output through a pipe.
  await until(
    () => /Failed to fully apply[^]*FRR reloaded successfully!/.test(output()),
    () => `the output of that reload: ${output()}`,
  )
  t.false(output().includes("password-of secret"))

  const count = (text: string) => output().split(text).length
  const [reloads, mentions] = [count("FRR reloaded successfully!"), count("198.51.100.8/32")]
  want("198.51.100.7/32", "198.51.100.8/32")
  await until(
    () => has("198.51.100.7/32") && count("FRR reloaded successfully!") > reloads,
    () => `one more: ${output()}`,
  )
  t.is(count("198.51.100.8/32"), mentions, "the line of a Service that was there before is not touched")
})

test("graceful restart: a Pod that ends just after its session came up keeps its routes, and bgpextras hold", async (t) => {
  t.timeout(180_000)
  const site = await frrAndRouter((end) => t.teardown(end))
  const routerFile = `${site.shared}/bird.conf`
  const routerLog = `${site.shared}/bird.log`
  const graceful = readFileSync(routerFile, "utf8").replace("error wait", "graceful restart on; debug all; error wait")
  writeFileSync(routerFile, `log "${routerLog}" all;\n${graceful}`)
  const bird = (...command: string[]) =>
    execFileSync("birdc", ["-s", site.routerControl, ...command], { encoding: "utf8" })
  bird("configure")

  const { configuration } = buildFrrConfiguration([withSession(exampleRouter, { gracefulRestart: { seconds: 120 } })])
  const show = async (command: string) => {
    const response = await queryFrr(site.frrDirectory, "bgpd", `show ${command}`)
    return response.ok ? response.value : response.error
  }

  const { host, output, stop } = await startFrrSidecar(site)
  t.teardown(stop)
  host.desire(configuration)
  for (const reload of [1, 2]) {
    host.extras(`route-map 192.0.2.254-in permit 20\n! ${reload}\n`)
    await until(
      () => output().split("FRR has loaded").length > reload,
      () => `a reload: ${output()}`,
    )
    t.deepEqual((await show("running-config")).match(/^route-map \S+-in .*/gm)?.slice(), [
      "route-map 192.0.2.254-in permit 20",
    ])
  }
  t.notRegex(output(), /Executed "no (route-map|bgp route-map)/, "a reload removes no line that it needs")
  await until(
    () => routesAt(site).length > 0,
    () => `the route is at the router: ${output()}`,
  )

  await site.replaceFrr()
  await until(() => !bird("show", "protocols").includes("Established"), "the router has noticed")
  host.extras("")
  let delay: string | undefined
  while (delay === undefined) {
    await setTimeout(20)
    delay = /Coalesce Time: (\d+)/.exec(await show("bgp ipv4 unicast update-groups"))?.[1]
  }
  t.is(delay, "0", "FRR does not hold back the routes of a new session")
  await until(() => /Established(?![^]*restart active)/.test(bird("show", "protocols", "all")), "End-of-RIB")
  await site.replaceFrr()
  t.regex(routeAt(site, "198.51.100.7/32"), /BGP\.community: \(64512,10\)/)
  t.notRegex(readFileSync(routerLog, "utf8"), /> removed/, "the route was not gone for a moment")
})

test("a roll-out of one Service leaves the route map entries of the others alone", async (t) => {
  t.timeout(180_000)
  const site = await frrAndRouter((end) => t.teardown(end))
  const { host, output, stop } = await startFrrSidecar(site)
  t.teardown(stop)
  const steady = { localPref: 0, communities: ["65535:65281"], prefixes: ["198.51.100.7/32"] }
  const want = (attributes: object) => {
    const rolling = { localPref: 0, communities: [], prefixes: ["198.51.100.8/32"], ...attributes }
    host.desire(buildFrrConfiguration([{ ...exampleRouter, routes: [steady, rolling] }]).configuration)
  }
  const show = async () => {
    const response = await queryFrr(site.frrDirectory, "bgpd", "show running-config")
    return response.ok ? response.value : response.error
  }
  const waitForReload = (count: number) => until(() => output().split("FRR has loaded").length > count, output, 60_000)
  /** FRR deletes an entry that gets another number, and withdraws its routes until it has added it again. */
  const listEntries = async () =>
    (await show()).match(/^route-map \S+-out permit \d+\n( on-match next\n)? match .*/gm)?.slice() ?? []

  want({})
  host.extras("")
  await waitForReload(1)
  const before = await listEntries()
  t.is(before.length, 3)

  want({ communities: ["65535:0"], med: 9, prepend: 3 })
  await waitForReload(2)
  const during = await listEntries()
  t.is(during.length, 6)
  t.true(new Set(before).isSubsetOf(new Set(during)), during.join("\n"))
  await until(() => routeAt(site, "198.51.100.8/32").includes("BGP.med: 9"), output)

  // The user's entry refers to MetalLB's numbers.
  want({})
  host.extras("route-map 192.0.2.254-out permit 2\n set weight 5\n")
  await until(async () => /-out permit 2\n match .*-allowed-ipv4\n set weight 5/.test(await show()), output, 60_000)
})

test("the reloader logs no password, not even one that frr-reload.py puts on a line of its own", async (t) => {
  const { host, output, stop } = await startFrrSidecar(await frrAndRouter((end) => t.teardown(end)))
  t.teardown(stop)
  const session = { ...exampleRouter.session, password: "zebu".repeat(20) }
  host.desire(buildFrrConfiguration([{ ...exampleRouter, session }]).configuration)
  host.extras("")

  await until(() => /password <retracted>[^]*FRR reloaded successfully!/.test(output()), output, 60_000)
  t.notRegex(output(), /zebu/)
})
