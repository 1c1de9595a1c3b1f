import type { Happening, Picture, SeenService } from "../../model/picture.ts"

type What = Omit<Happening, "atMs" | "service">

/** What is different between two pictures of one cluster, in words; the newest first. */
export function changesBetween(before: Picture, after: Picture): readonly Happening[] {
  const { atMs } = after
  const changes: Happening[] = []
  // What has not changed is the same object.
  const [known, now] = [new Set(before.services), new Set(after.services)]
  const services = new Map(before.services.flatMap((one) => (now.has(one) ? [] : [[one.key, one] as const])))
  for (const service of after.services) {
    if (known.has(service)) continue
    const old = services.get(service.key)
    services.delete(service.key)
    for (const what of serviceChanges(old, service)) changes.push({ atMs, service: service.key, ...what })
  }
  for (const { key } of services.values()) changes.push({ atMs, mood: "plain", text: `Service ${key} is gone` })
  for (const what of [...nodeChanges(before, after), ...sessionChanges(before, after)]) changes.push({ atMs, ...what })
  return changes.reverse()
}

function* serviceChanges(
  old: SeenService | undefined,
  { key, addresses, layer2, takenOverBecause: because, problem }: SeenService,
): Iterable<What> {
  const had = old?.addresses ?? []
  const given = addresses.filter((ip) => !had.includes(ip))
  const freed = had.filter((ip) => !addresses.includes(ip))
  if (given.length > 0) yield { mood: "good", text: `${key} has ${given.join(", ")}` }
  if (freed.length > 0) yield { mood: "plain", text: `${key} has ${freed.join(", ")} no more` }
  const [from, to] = [old?.layer2.join(", ") ?? "", layer2.join(", ")]
  const ips = addresses.join(", ")
  if (from === "" && to !== "") yield { mood: "good", text: `${to} answers for ${ips}` }
  else if (from !== to && to !== "")
    yield { mood: "plain", text: `${ips} moved from ${from} to ${to}`, ...(because !== undefined && { because }) }
  // While an address moves, the node that had it is silent for a moment: the next line says where the address is.
  if (problem !== undefined && problem !== old?.problem && to === "") yield { mood: "bad", text: `${key}: ${problem}` }
}

function* nodeChanges(before: Picture, after: Picture): Iterable<What> {
  const speakers = new Map(before.nodes.map(({ name, speaker }) => [name, speaker]))
  for (const { name, speaker } of after.nodes) {
    const old = speakers.get(name)
    if (old === undefined || old === speaker) continue
    if (speaker === "ready") yield { mood: "good", text: `the speaker on ${name} is ready` }
    else if (speaker === "silent") yield { mood: "bad", text: `${name} does not answer any other node` }
    else yield { mood: "bad", text: `the speaker on ${name} is ${speaker === "none" ? "gone" : "not ready"}` }
  }
}

function* sessionChanges(before: Picture, after: Picture): Iterable<What> {
  const sessions = new Map(before.sessions.map(({ node, router, up }) => [`${node} ${router}`, up]))
  for (const { node, router, up, lastError: because } of after.sessions) {
    if (sessions.get(`${node} ${router}`) === up) continue
    if (up) yield { mood: "good", text: `BGP session of ${node} with ${router} is up` }
    else
      yield {
        mood: "bad",
        text: `BGP session of ${node} with ${router} is down`,
        ...(because !== undefined && { because }),
      }
  }
}
