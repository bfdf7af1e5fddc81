/** What the tool that makes wrong changes by rule has found (`npm run mutants -- --json FILE`). */
import { plural } from '../quantities.js';
import type { Draw, Mutants, Survivor } from './evidence.js';

/** One of the file's list; it has more. */
export interface Judged {
  readonly mutant: {
    readonly file: string;
    readonly line: number;
    readonly rule: string;
    readonly before: string;
    readonly after: string;
    /** Its kind, if its form says that it is no wrong change. */
    readonly harmless?: string;
  };
  /** The seed that has drawn it; default 1. */
  readonly draw?: number;
  /** It is harmless, and was not judged. */
  readonly isPassedOver?: boolean;
  /** Undefined: no seed noticed it. */
  readonly caught?: { readonly invariant: string };
  /** Why nobody could notice it. */
  readonly explained?: string;
  /** Seeds that were run on it. */
  readonly runs: number;
  /** In how many of them the changed code ran. */
  readonly reached: number;
}

const ENDLESS = ['watchdog.events', 'lost'];

/** Each draw has its own score. */
export function mutantsOf(all: readonly Judged[]): Mutants {
  const seedOf = ({ draw = 1 }: Judged) => draw;
  const [first = 1, ...others] = [...new Set(all.map(seedOf))].sort((a, b) => a - b);
  const of = (seed: number): Draw => {
    const drawn = all.filter((it) => seedOf(it) === seed);
    return drawOf(seed, drawn);
  };
  return { ...of(first), others: others.map(of) };
}

function drawOf(seed: number, all: readonly Judged[]): Draw {
  const judged = all.filter((it) => it.isPassedOver !== true);
  const kinds = all.flatMap((it) => (it.isPassedOver === true ? (it.mutant.harmless ?? []) : []));
  const countOf = (kind: string) => kinds.filter((it) => it === kind).length;
  const caught = judged.filter((it) => it.caught !== undefined);
  const seeds = caught.map(({ runs }) => runs).sort((a, b) => a - b);
  return {
    seed,
    total: judged.length,
    caught: caught.length,
    endless: caught.filter((it) => ENDLESS.includes(it.caught?.invariant ?? '')).length,
    explained: judged.filter((it) => it.explained !== undefined).length,
    medianSeeds: seeds[Math.floor(seeds.length / 2)] ?? 0,
    passedOver: [...new Set(kinds)].sort().map((kind) => [kind, countOf(kind)]),
    survivors: judged.filter((it) => it.caught === undefined).map(survivorOf),
  };
}

function survivorOf({ mutant, explained, runs, reached }: Judged): Survivor {
  const { file, line, rule, before, after } = mutant;
  const open = reached === 0 ? 'not reached' : 'not noticed';
  const reason = explained ?? `**${open}** in ${plural(runs, 'seed')}`;
  return { place: `${file}:${line}`, rule, before, after, reason };
}
