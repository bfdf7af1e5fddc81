/** A thread that runs seeds with mutants. */
import { parentPort, workerData } from 'node:worker_threads';
import {
  type Bundle,
  evaluate,
  type Outcome,
  runWith,
  type Task,
  type Watched,
} from './evaluate.js';

export interface WorkerData {
  /** The files that `bundleMutants` made. */
  readonly chooser: string;
  readonly watcher: string;
  /** Which mutant is chosen while the modules are loaded; 0: none. */
  readonly chosen: number;
}

export type Said =
  /** The mutants that were reached while the modules loaded. */
  | { readonly type: 'loaded'; readonly watched: Watched }
  | { readonly type: 'party'; readonly party: readonly number[] }
  | { readonly type: 'outcome'; readonly outcome: Outcome };

const { chooser: chooserUrl, watcher: watcherUrl, chosen } = workerData as WorkerData;
/** The event limit for mutants that have no unmutated run to compare with. */
const EVENTS_MAX = 300_000;
const say = (said: Said): void => parentPort?.postMessage(said);

if (chosen === 0) {
  const bundles = { chooser: await load(chooserUrl), watcher: await load(watcherUrl) };
  say({ type: 'loaded', watched: bundles.watcher.watched() });
  const onParty = (party: readonly number[]): void => say({ type: 'party', party });
  parentPort?.on('message', (task: Task) => {
    say({ type: 'outcome', outcome: evaluate(bundles, task, onParty) });
  });
} else {
  // The mutant's effect at load time persists in all runs.
  const bundle = await load(chooserUrl);
  say({ type: 'loaded', watched: { reached: [chosen], differed: [chosen] } });
  parentPort?.on('message', ({ run }: Task) => {
    const party = [chosen];
    say({ type: 'party', party });
    const { failure } = runWith(bundle, party, run, EVENTS_MAX);
    const verdicts = [{ party, failure, isSame: false }];
    const outcome = { reached: party, differed: party, verdicts, isUnclean: false };
    say({ type: 'outcome', outcome });
  });
}

async function load(url: string): Promise<Bundle> {
  return (await import(url)) as Bundle;
}
