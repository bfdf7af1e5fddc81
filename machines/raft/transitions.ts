/** The transitions that the Raft statechart (`machine.ts`) uses more than once. */

const HIGHER_TERM = 'sees higher term';
const NEW_LEADER = 'finds leader or higher term';
/** The overview lists a secondary transition under another arrow between the same states. */
export const secondary = { secondary: true };

/** Any role becomes a follower. The transition belongs to the region `role`. */
export const toFollower = {
  description: HIGHER_TERM,
  meta: secondary,
  target: '.follower',
} as const;
/** One role becomes a follower, because a message has a higher term (Raft §5.1). */
export const yieldToNewerTerm = {
  description: HIGHER_TERM,
  guard: 'isNewerTerm',
  target: 'follower',
} as const;
/** The target of a leadership transfer campaigns without a pre-vote (thesis §3.10). */
export const takeOver = {
  description: 'leader hands over',
  meta: secondary,
  guard: 'mayTakeOver',
  target: 'candidate',
} as const;

/** A campaign ends when a leader of the same or a later term sends a message (Raft §5.2). */
export const yieldToAppend = [
  { guard: 'isStaleTerm', actions: 'rejectStaleAppend' },
  { description: NEW_LEADER, target: 'follower', actions: 'acceptAppend' },
] as const;
export const yieldToSnapshot = [
  { guard: 'isStaleTerm', actions: 'rejectStaleSnapshot' },
  { description: NEW_LEADER, target: 'follower', actions: 'acceptSnapshot' },
] as const;

// The region `activity`.
export const wakeOnRequest = { description: 'request', target: 'awake' } as const;
export const wakeOnMessage = { description: 'message from a peer', target: 'awake' } as const;
export const wakeOnSuspicion = { description: 'failure suspected', target: 'awake' } as const;

// The region `detector`.
export const leaderMessage = { guard: 'isLeaderMessage', actions: 'noteLeaderMessage' } as const;
export const probeAnswer = { guard: 'isProbeAnswer', actions: 'learnDelay' } as const;
export const leaderWanted = {
  description: 'leader is wanted',
  guard: 'isLeaderQuiet',
  target: 'probing',
} as const;
const leaderResponds = { description: 'leader responds', target: 'trusting' } as const;
export const trustOnResponse = {
  appendEntries: { ...leaderMessage, ...leaderResponds },
  installSnapshot: { ...leaderMessage, ...leaderResponds },
  preVoteResult: { ...probeAnswer, ...leaderResponds },
} as const;
