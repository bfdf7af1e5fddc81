/** What the tool that makes wrong changes by rule has found (`npm run mutants -- --json FILE`). */
import { plural } from '../quantities.js';
import type { Mutants, Survivor } from './evidence.js';

/** One of the file's list; it has more. */
export interface Judged {
  readonly mutant: {
    readonly file: string;
    readonly line: number;
    readonly rule: string;
    readonly before: string;
    readonly after: string;
  };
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

export function mutantsOf(judged: readonly Judged[]): Mutants {
  const caught = judged.filter((it) => it.caught !== undefined);
  const seeds = caught.map(({ runs }) => runs).sort((a, b) => a - b);
  return {
    total: judged.length,
    caught: caught.length,
    endless: caught.filter((it) => ENDLESS.includes(it.caught?.invariant ?? '')).length,
    explained: judged.filter((it) => it.explained !== undefined).length,
    medianSeeds: seeds[Math.floor(seeds.length / 2)] ?? 0,
    survivors: judged.filter((it) => it.caught === undefined).map(survivorOf),
  };
}

function survivorOf({ mutant, explained, runs, reached }: Judged): Survivor {
  const { file, line, rule, before, after } = mutant;
  const open = reached === 0 ? 'not reached' : 'not noticed';
  const reason = explained ?? `**${open}** in ${plural(runs, 'seed')}`;
  return { place: `${file}:${line}`, rule, before, after, reason };
}
