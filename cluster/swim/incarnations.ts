import type { Leeway, Node, State } from "./state.ts"

/**
 * An incarnation is a counter of 32 bits that belongs to a node. The node raises it by one with each statement about
 * itself. Whoever accuses the node repeats the number. A false accusation with the highest number of all could never be
 * contradicted. So this node believes a number only if the other node can have reached it.
 */

/**
 * Near the end of the counter. Higher numbers are neither sent nor believed. memberlist itself would continue with 0,
 * and others would ignore it.
 */
export const lastIncarnation = 0xffff_0000
/** The highest number that is believed of a node that is heard for the first time, or of this node after a restart. */
const halfWay = 0x8000_0000
/**
 * Far more than a node says about itself in a second. At this pace the second half of the counter lasts eight months.
 */
const perSecond = 100
const atOnce = 1000
/** A node leaves this room when it answers an accusation, so that the others believe its answer. */
const reserve = 500

const stepsNow = ({ leeway }: Node, nowMs: number): number =>
  Math.min(atOnce, leeway.steps + ((nowMs - leeway.atMs) / 1000) * perSecond)

/** After the node's incarnation has become this one. */
export function leewayAfter(known: Node | undefined, incarnation: number, nowMs: number): Leeway {
  const full: Leeway = { steps: atOnce, atMs: nowMs }
  if (!known || incarnation <= known.incarnation) return known?.leeway ?? full
  const steps = stepsNow(known, nowMs) - (incarnation - known.incarnation)
  return steps < 0 ? full : { steps, atMs: nowMs }
}

/**
 * `vouched`: the statement comes over a stream that this node has opened, so the sender's address is genuine. About
 * another node, that node itself says it. About this node, a peer that it was told to join says it.
 */
export function highestBelievable(
  { name: self }: Pick<State, "name">,
  name: string,
  known: Node | undefined,
  vouched: boolean,
  nowMs: number,
): number {
  const isSelf = name === self
  if (vouched && !isSelf) return lastIncarnation
  if (!known) return halfWay
  const near = known.incarnation + Math.max(0, stepsNow(known, nowMs) - (isSelf ? reserve : 0))
  return Math.min(lastIncarnation, vouched ? Math.max(near, halfWay) : near)
}
