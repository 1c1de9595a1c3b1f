import type { Answers, Asked, Observations } from "../../diagnosis/observations.ts"

/** Says which node a MAC belongs to, wherever somebody has answered. `nodeOf` gives undefined for a stranger's. */
export function withNames(
  answers: Observations["answers"],
  nodeOf: (mac: string) => string | undefined,
): Observations["answers"] {
  const { answerers } = answers
  const named = <Some extends Asked>(asked: Some): Some => ({
    ...asked,
    replies: asked.replies.map((reply) => {
      const node = nodeOf(reply.mac)
      return node === undefined ? reply : { ...reply, node }
    }),
  })
  const answerer = (seen: Answers["answerers"][number]): Answers["answerers"][number] => ({
    ...seen,
    byBroadcast: named(seen.byBroadcast),
    ...(seen.toLeaderAlone && { toLeaderAlone: named(seen.toLeaderAlone) }),
    ...(seen.forLeadersOwnAddress && { forLeadersOwnAddress: named(seen.forLeadersOwnAddress) }),
  })
  return {
    ...answers,
    ...(answerers && "seen" in answerers && { answerers: { seen: answerers.seen.map(answerer) } }),
  }
}
