/**
 * A path specifies the moves of a run, and their times. `--path` takes its text, such as
 * `i0,m1.0.0+1,t0.0:0.2+499`. Each move has a letter, an actor's number and its own numbers, then
 * its random sample after `:`, and then the milliseconds since the previous move after `+`.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Sample } from './samples.js';

/** The letter of each kind of move. Messages and stubs are counted from the start of the run. */
const LETTERS = {
  /** The first step. It matters only for its sample. */
  first: 'i',
  /** A message arrives. Its numbers are the sender, and its position on that link. */
  deliver: 'm',
  /** A timer fires. Its number is the position among the actor's pending timers. */
  timer: 't',
  /** A stub runs, or its result arrives. Its number counts both for the actor. */
  stub: 's',
  /** The actor is about to crash. This number of its last messages never leave, nor later ones. */
  unsent: 'u',
  crash: 'c',
  permanentCrash: 'p',
  /** The actor restarts. If it is running, it crashes first. */
  restart: 'r',
  /** The invariant runs, although no actor has taken a step. */
  check: 'v',
  /** The faults stop, and the system must recover by itself. */
  recover: 'e',
} as const;

const MOVE = /^([a-z])(\d{1,9}(?:\.\d{1,9})*)(?::(\d{1,9})\.([012]*))?(?:\+(\d{1,13}(?:\.\d+)?))?$/;

export interface PathMove {
  readonly kind: keyof typeof LETTERS;
  readonly actor: number;
  readonly numbers: readonly number[];
  readonly sample?: Sample | undefined;
  /** The time since the start of the run. */
  readonly at: Micros;
}

/** Each replay has this seed. It matters only after the faults have stopped. */
export const REPLAY_SEED = 1;

/** The violations with which a replay refuses its path. They say nothing about the system. */
export const REFUSALS = { misfit: 'path', timing: 'path.timing' } as const;

export function isRefusal(violation: string | undefined): boolean {
  return violation === REFUSALS.misfit || violation === REFUSALS.timing;
}

export function formatPath(path: readonly PathMove[]): string {
  const texts = path.map(({ kind, actor, numbers, sample, at }, index) => {
    const micros = at - (path[index - 1]?.at ?? 0);
    const random = sample === undefined ? '' : `:${sample.salt}.${sample.choices.join('')}`;
    const time = micros === 0 ? '' : `+${micros / 1000}`;
    return `${LETTERS[kind]}${[actor, ...numbers].join('.')}${random}${time}`;
  });
  return texts.join(',');
}

/** Returns undefined if the text is malformed. */
export function parsePath(text: string): PathMove[] | undefined {
  const path: PathMove[] = [];
  for (const part of text.split(',')) {
    const [, letter, digits = '', salt, choices = '', ms = 0] = MOVE.exec(part) ?? [];
    const [kind] = Object.entries(LETTERS).find(([, it]) => it === letter) ?? [];
    const [actor = 0, ...numbers] = digits.split('.').map(Number);
    const at = (path.at(-1)?.at ?? 0) + Math.round(1000 * Number(ms));
    if (kind === undefined || !Number.isSafeInteger(at)) return undefined;
    const sample = salt && { salt: Number(salt), choices: Array.from(choices, Number) };
    path.push({ kind: kind as PathMove['kind'], actor, numbers, sample: sample || undefined, at });
  }
  return path;
}
