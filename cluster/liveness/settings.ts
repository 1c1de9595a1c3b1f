/** Milliseconds throughout. */
export interface LivenessSettings {
  /** The time between two probes of a member while all is well. At rest, a speaker uses most of its CPU time for them. */
  readonly probeEveryMs: number
  /**
   * The wall clock minus this machine's clock. All nodes send their probes at the same moments of the wall clock. So a node
   * wakes up once, for its own probes and for those of the others: waking up is what costs.
   */
  readonly sharedClockMs: number
  /** A probe that is not answered within this time counts as missed. On a LAN an answer takes less than 1 ms. */
  readonly answerWithinMs: number
  /** While a member is in doubt: the time between two probes, … */
  readonly doubtEveryMs: number
  /** … and between two connections to its gossip port. */
  readonly portEveryMs: number
  /** While a member is in doubt: how many times kernels are asked for their own addresses, … */
  readonly kernelProbes: number
  /** … and the time between two such questions. */
  readonly kernelEveryMs: number
  /** The longest time that a TCP connection to the gossip port may take. */
  readonly connectWithinMs: number
  /** How long gossip may take to ping a member the first time. This is short, because the machine may be gone. */
  readonly verifyFirstMs: number
  /**
   * How long gossip may take to ping it again. By then the machine is known to be there, and its speaker may only be
   * slow.
   */
  readonly verifyWithinMs: number
  /** While a member is in doubt, gossip pings it again after this time. */
  readonly verifyEveryMs: number
  /**
   * A speaker is replaced after so much silence if its machine answers, but gossip does not hear the speaker either: it is
   * paused or hung. A pause of 300 ms must not move an address. On busy processors such pauses were seen to end 65 ms late.
   * The last question (`confirmMs`) takes more time on top.
   */
  readonly hungMs: number
  /** A member is replaced after so much silence if some of the evidence cannot be had. */
  readonly silentMs: number
  /** This node waits so much longer for each living candidate ahead of it, so that they can take over first. */
  readonly stepMs: number
  /** Before a take-over this node asks everybody on the segment for the address. Nobody may answer within this time. */
  readonly confirmMs: number
  /** If a timer fires later than this, this node itself was asleep. */
  readonly pauseMs: number
  /** The time between two questions of `seek`. */
  readonly seekEveryMs: number
  /** The shortest time between two single announcements of an address to members that do not know who leads. */
  readonly announceOnceEveryMs: number
  /**
   * This node goes on asking the member from which it took an address, even when it leads that address by the policy
   * `sticky`. After this time gossip has told everybody: it exchanges whole tables once in a minute or two.
   */
  readonly askBackMs: number
  /** RFC 5227 DEFEND_INTERVAL. */
  readonly defendEveryMs: number
  /** People are told of a split when gossip and the wire have disagreed about an address for so long. */
  readonly splitAfterMs: number
  /** People are told of an address when all questions for it were in vain for so long, though its holder is there. */
  readonly unheardAfterMs: number
  /**
   * A member that neither gossip nor the API server knows any more is remembered for so long after it was last heard.
   */
  readonly rememberMs: number
  /** While all is well, each kernel is asked for its own address once in this time, to know who is on the segment. */
  readonly ownAddressEveryMs: number
  /** A witness that was not heard for so long is asked for its own address in every round, until it answers … */
  readonly quietMs: number
  /** … or has been silent for so long. Then the speaker finds out whether the node is dead (`cluster/node-watch/`). */
  readonly goneMs: number
  /**
   * An address that was given up because of a stranger is tried again when the stranger has been silent for so long.
   */
  readonly ceaseMs: number
  /** The longest time that this node answers for an address after another node became its leader and is not heard. */
  readonly handOverMs: number
  /**
   * The same for a node that is still a candidate. It can go on longer: a better node that has just started needs time.
   */
  readonly handOverStandbyMs: number
  /** This node goes on so much longer after it heard the new leader, to answer questions that are already under way. */
  readonly crossingMs: number
}

export const livenessSettings: LivenessSettings = {
  probeEveryMs: 100,
  sharedClockMs: 0,
  answerWithinMs: 20,
  doubtEveryMs: 50,
  portEveryMs: 15,
  kernelProbes: 3,
  kernelEveryMs: 20,
  connectWithinMs: 100,
  verifyFirstMs: 60,
  verifyWithinMs: 200,
  verifyEveryMs: 250,
  hungMs: 400,
  silentMs: 700,
  stepMs: 150,
  confirmMs: 30,
  pauseMs: 100,
  seekEveryMs: 300,
  announceOnceEveryMs: 2000,
  askBackMs: 120_000,
  defendEveryMs: 10_000,
  splitAfterMs: 1500,
  unheardAfterMs: 20_000,
  rememberMs: 30_000,
  ownAddressEveryMs: 10_000,
  quietMs: 150,
  goneMs: 330,
  ceaseMs: 60_000,
  handOverMs: 2000,
  handOverStandbyMs: 10_000,
  crossingMs: 50,
}
