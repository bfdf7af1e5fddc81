/**
 * A path specifies the moves of a run, and their times. `--path` takes its text, such as
 * `i0,m1.0.0+1,t0.0:0.2+499`. Each move has a letter, an actor's number and its own numbers, then
 * its sample after `:`, and then the milliseconds since the previous move after `+`. `Roster`
 * numbers the actors. A member gets the next free number from a move such as `k2=A`.
 */
import type { Micros } from '../../../../actors/ports.js';
import type { Sample } from './samples.js';

/** The letter of each kind of move. Messages and stubs are counted from the start of the run. */
const LETTERS = {
  /** Names a member of this family. Unusual characters of its key are escaped, as in `_0020`. */
  key: 'k',
  /** The first step. It matters only for its sample. */
  first: 'i',
  /** A message arrives. Its numbers are the sender, and its position on that link. */
  deliver: 'm',
  /** A request arrives. Its number is its position in `requestsOf`. A further 1 means `send`. */
  request: 'q',
  /** The next move creates a member, with this sample. With a 1, a crash then ends the turn. */
  create: 'n',
  /** A timer fires. Its number is the position among the actor's pending timers. */
  timer: 't',
  /** A stub runs, or its result arrives. Its number counts both for the actor or the family. */
  stub: 's',
  /** The actor is about to crash. Its last N messages on lossy links stay, and so do later ones. */
  unsent: 'u',
  crash: 'c',
  permanentCrash: 'p',
  /** The actor restarts. If it is running, it crashes first. A stored member starts. */
  restart: 'r',
  /** The invariant runs, although no actor has taken a step. */
  check: 'v',
  /** The faults stop, and the system must recover by itself. */
  recover: 'e',
} as const;

/** A choice is one digit, or a larger number between underscores. */
const SAMPLE = /:(\d{1,9})\.((?:\d|_\d{1,9}_)*)/;
const ACTION = /([a-z])(\d{1,9}(?:\.\d{1,9})*)(?:=([\w-]*))?/;
const TIME = /\+(\d{1,13}(?:\.\d+)?)/;
const MOVE = new RegExp(`^${ACTION.source}(?:${SAMPLE.source})?(?:${TIME.source})?$`);

export interface PathMove {
  readonly kind: keyof typeof LETTERS;
  readonly actor: number;
  readonly numbers: readonly number[];
  readonly key?: string | undefined;
  readonly sample?: Sample | undefined;
  /** The time since the start of the run. */
  readonly at: Micros;
}

/** Each replay has this seed. It matters only after the faults have stopped. */
export const REPLAY_SEED = 1;

/** The violations with which a replay refuses its path. They say nothing about the system. */
export const REFUSALS = { misfit: 'path', timing: 'path.timing' } as const;

/** Each listed request has one sender address, `application#NUMBER`, however often it is sent. */
export function numberOfRequest(position: number): number {
  return position + 1;
}

export function isRefusal(violation: string | undefined): boolean {
  return violation === REFUSALS.misfit || violation === REFUSALS.timing;
}

export function formatPath(path: readonly PathMove[]): string {
  const texts = path.map(({ kind, actor, numbers, key, sample, at }, index) => {
    const micros = at - (path[index - 1]?.at ?? 0);
    const escaped = key?.replace(/[^A-Za-z\d-]/g, (it) => {
      return `_${it.charCodeAt(0).toString(16).padStart(4, '0')}`;
    });
    const name = escaped === undefined ? '' : `=${escaped}`;
    const choices = sample?.choices.map((it) => (it < 10 ? it : `_${it}_`)).join('');
    const random = sample === undefined ? '' : `:${sample.salt}.${choices}`;
    const time = micros === 0 ? '' : `+${micros / 1000}`;
    return `${LETTERS[kind]}${[actor, ...numbers].join('.')}${name}${random}${time}`;
  });
  return texts.join(',');
}

/** Returns undefined if the text is malformed. */
export function parsePath(text: string): PathMove[] | undefined {
  const path: PathMove[] = [];
  for (const part of text.split(',')) {
    const [, letter, digits = '', escaped, salt, choices = '', ms = 0] = MOVE.exec(part) ?? [];
    const [kind] = Object.entries(LETTERS).find(([, it]) => it === letter) ?? [];
    const [actor = 0, ...numbers] = digits.split('.').map(Number);
    const at = (path.at(-1)?.at ?? 0) + Math.round(1000 * Number(ms));
    if (kind === undefined || !Number.isSafeInteger(at)) return undefined;
    const key = escaped?.replace(/_([\da-f]{4})/g, (_, hex) =>
      String.fromCharCode(Number.parseInt(hex, 16)),
    );
    const picks = Array.from(choices.matchAll(/_(\d+)_|\d/g), ([digit, large]) =>
      Number(large ?? digit),
    );
    const sample = salt === undefined ? undefined : { salt: Number(salt), choices: picks };
    path.push({ kind: kind as PathMove['kind'], actor, numbers, key, sample, at });
  }
  return path;
}
