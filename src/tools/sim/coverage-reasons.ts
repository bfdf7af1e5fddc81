/**
 * Explains the transitions and code that no simulated run can reach. Anything that is uncovered and
 * has no reason here points to a missing scenario.
 */
import { type ChartTransition, TRANSITIONS } from './coverage.js';

/**
 * The uncovered outcome: the transition was never taken, its guard was never false, or it was never
 * evaluated.
 */
export type Side = 'taken' | 'refused' | 'reached';

const SECOND_LEADER = 'a term would have two leaders (S1)';

/** Reasons keyed by `chart state event [guard] side`. */
const TRANSITION_REASONS: Readonly<Record<string, string>> = {
  'raft role.leader appendEntries taken': SECOND_LEADER,
  'raft role.leader appendEntries [isNewerTerm] refused': SECOND_LEADER,
  'raft role.leader installSnapshot taken': SECOND_LEADER,
  'raft role.leader installSnapshot [isNewerTerm] refused': SECOND_LEADER,
  'shard pulling chunkCame [isLastChunk] taken':
    'a shard copy starts with content and ends with log entries',
};

interface Piece {
  /** The path relative to the project root. */
  readonly file: string;
  /** The first line of the block. */
  readonly text: string;
  /** The whole source line, if the block is only a part of it. */
  readonly within: string | null;
}

/** The files that parse the arguments of Redis commands. */
const REDIS_ARGUMENTS = new RegExp(
  '^src/services/redis/store/(call|commands|counters|errors|expire-time|expiring|glob|integers|' +
    'keys|long-double|ranges|reply|scanning|set-options|slots|strings)\\.ts$',
);
const CONSTANT = /^(0|-1|1|''|\[\]|undefined|null|new Uint8Array\(\d?\))$/;

const CODE_REASONS: readonly (readonly [reason: string, isOne: (piece: Piece) => boolean])[] = [
  ['they run only when an invariant is violated', ({ file }) => file.endsWith('/invariants.ts')],
  [
    'they run only if Conclave has a bug',
    ({ text }) => text.startsWith('throw ') || /^function failOnSecondLeader\b/.test(text),
  ],
  [
    'they support statechart features that our charts do not use',
    ({ file }) => /^machines\/(step|steady-step|reducer)\.ts$/.test(file),
  ],
  [
    'they are defaults for values that are never missing',
    ({ text, within }) => CONSTANT.test(text) && within?.includes(`?? ${text}`) === true,
  ],
  ['only the worker thread host calls them', ({ text }) => /^(get \w+|memoryUse)\(/.test(text)],
  [
    'they apply the `load` entries of stored logs, which unit tests cover',
    ({ file }) => /shards\/load(-reports)?\.ts$/.test(file),
  ],
  ['a differential test compares them with Redis itself', ({ file }) => REDIS_ARGUMENTS.test(file)],
];

export function reasonOfTransition(way: ChartTransition, side: Side): string | null {
  return TRANSITION_REASONS[keyOf(way, side)] ?? null;
}

export function reasonOfCode(piece: Piece): string | null {
  return CODE_REASONS.find(([, isOne]) => isOne(piece))?.[0] ?? null;
}

/** Returns the reasons that refer to transitions that no longer exist. */
export function staleReasons(): readonly string[] {
  const sides = ['taken', 'refused', 'reached'] as const;
  const keys = new Set(TRANSITIONS.flatMap((way) => sides.map((side) => keyOf(way, side))));
  return Object.keys(TRANSITION_REASONS).filter((key) => !keys.has(key));
}

function keyOf({ chart, state, event, guard }: ChartTransition, side: Side): string {
  const words = [chart, state, event ?? 'always', guard === null ? '' : `[${guard}]`, side];
  return words.filter((word) => word !== '').join(' ');
}
