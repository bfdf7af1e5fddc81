/**
 * What no simulated run can reach, and why: these are not missing scenarios. A way of a chart or a
 * piece of code that has neither a seed nor a reason is one.
 */
import { WAYS, type Way } from './coverage.js';

/** What never happened: it was taken, its guard refused it, or anybody came to ask. */
export type Side = 'taken' | 'refused' | 'reached';

const SECOND_LEADER = 'a term would have two leaders (S1)';

/** `chart state event [guard] side` → the reason. */
const WAY_REASONS: Readonly<Record<string, string>> = {
  'raft role.leader appendEntries taken': SECOND_LEADER,
  'raft role.leader appendEntries [isNewerTerm] refused': SECOND_LEADER,
  'raft role.leader installSnapshot taken': SECOND_LEADER,
  'raft role.leader installSnapshot [isNewerTerm] refused': SECOND_LEADER,
  'shard pulling chunkCame [isLastChunk] taken':
    'a copy begins with content, and ends with entries',
};

interface Piece {
  /** From the root of the project. */
  readonly file: string;
  /** How it begins. */
  readonly text: string;
  /** The line that it is a part of, if it does not have it for itself. */
  readonly within: string | null;
}

/** Files that say what the arguments of a command of Redis mean. */
const REDIS_ARGUMENTS = new RegExp(
  '^actors/redis/(call|commands|counters|errors|expire-time|expiring|glob|integers|keys|' +
    'long-double|ranges|reply|scanning|set-options|slots|strings)\\.ts$',
);
const CONSTANT = /^(0|-1|1|''|\[\]|undefined|null|new Uint8Array\(\d?\))$/;

const CODE_REASONS: readonly (readonly [reason: string, isOne: (piece: Piece) => boolean])[] = [
  ['they say what is wrong, and nothing is', ({ file }) => file.endsWith('/invariants.ts')],
  [
    'only a mistake of ours leads there',
    ({ text }) => text.startsWith('throw ') || /^function failOnSecondLeader\b/.test(text),
  ],
  [
    'they are for charts of another shape',
    ({ file }) => /^machines\/(step|steady-step|reducer)\.ts$/.test(file),
  ],
  [
    'they stand in for a value that is always there',
    ({ text, within }) => CONSTANT.test(text) && within?.includes(`?? ${text}`) === true,
  ],
  ['only hosts ask for them', ({ text }) => /^(get \w+|memoryUse)\(/.test(text)],
  ['a differential test compares them with Redis itself', ({ file }) => REDIS_ARGUMENTS.test(file)],
];

export function reasonOfWay(way: Way, side: Side): string | null {
  return WAY_REASONS[keyOf(way, side)] ?? null;
}

export function reasonOfCode(piece: Piece): string | null {
  return CODE_REASONS.find(([, isOne]) => isOne(piece))?.[0] ?? null;
}

/** Reasons for ways that do not exist. */
export function staleReasons(): readonly string[] {
  const sides = ['taken', 'refused', 'reached'] as const;
  const keys = new Set(WAYS.flatMap((way) => sides.map((side) => keyOf(way, side))));
  return Object.keys(WAY_REASONS).filter((key) => !keys.has(key));
}

function keyOf({ chart, state, event, guard }: Way, side: Side): string {
  const words = [chart, state, event ?? 'always', guard === null ? '' : `[${guard}]`, side];
  return words.filter((word) => word !== '').join(' ');
}
