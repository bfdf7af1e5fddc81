/**
 * Tests many mutants, one seed at a time. Each seed runs with all surviving mutants that use the
 * same scenarios, so a seed that does not affect a mutant costs nothing extra.
 */
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { bundleMutants } from './bundle.js';
import type { Failure, Run, Verdict, Watched } from './evaluate.js';
import type { Mutant } from './mutant.js';
import { runsFor, scenariosFor } from './plans.js';
import { Lost, MutantThread } from './pool.js';
import type { Result } from './report.js';
import { type Conduct, conductAfter, partiesOf, UNKNOWN } from './shared-runs.js';
import type { WorkerData } from './worker.js';

export interface CampaignOptions {
  readonly root: string;
  /** For each mutant, until one catches it. */
  readonly seeds: number;
  readonly durationMicros: number;
  readonly jobs: number;
  /** No seed starts after this. Mutants that are not yet caught count as survivors. */
  readonly signal: AbortSignal;
  readonly onResult: (result: Result) => void;
  readonly onSpoilt: (run: Run, failure: Failure) => void;
  /** Earlier results by mutant id. The run that caught a mutant before is tried first. */
  readonly known: ReadonlyMap<string, Result>;
  /** Those that have survived some seeds, by their ids: they go on behind these. */
  readonly begun: ReadonlyMap<string, Result>;
}

/** So many runs of a seed in one go, after it has run once as it is. */
const TOGETHER_MAX = 25;
/** Those that run alone have so many seeds before all others, and the rest behind them. */
const FIRST_SEEDS = 10;

/** What is known of a mutant so far. */
interface Suspect {
  readonly mutant: Mutant;
  readonly number: number;
  /** So many seeds ran before this campaign. */
  readonly from: number;
  /** Seeds that ran, those in which it was reached, and those in which it made a difference. */
  runs: number;
  reached: number;
  differed: number;
  conduct: Conduct;
  isOver: boolean;
}

interface Task {
  readonly group: Group;
  readonly run: Run;
  readonly suspects: readonly Suspect[];
}

/** All that run the same scenarios. */
interface Group {
  readonly runs: readonly Run[];
  readonly suspects: Suspect[];
  next: number;
  readonly waiting: Task[];
  /** The time that its seeds have taken so far, per uncaught mutant. */
  spentMs: number;
}

export class Campaign {
  readonly #options: CampaignOptions;
  readonly #groups = new Map<string, Group>();
  /** Those that need a thread of their own: before their first seeds, and after. */
  readonly #untried: Suspect[] = [];
  readonly #alone: Suspect[] = [];

  constructor(options: CampaignOptions) {
    this.#options = options;
  }

  async run(mutants: readonly Mutant[]): Promise<void> {
    const folder = mkdtempSync(join(tmpdir(), 'conclave-mutants-'));
    try {
      const data = await this.#bundle(folder, mutants);
      const atLoad = await reachedAtLoad(data);
      for (const [at, mutant] of mutants.entries()) {
        const suspect = this.#suspect(mutant, at + 1);
        if (mutant.isStatic || atLoad.has(at + 1)) this.#untried.push(suspect);
        else this.#groupOf(mutant).suspects.push(suspect);
      }
      for (const group of this.#groups.values()) this.#beginWithKnown(group);
      const lanes = Array.from({ length: this.#options.jobs }, () => this.#lane(data));
      await Promise.all(lanes);
      for (const { suspects } of this.#groups.values()) for (const it of suspects) this.#end(it);
    } finally {
      rmSync(folder, { recursive: true, force: true });
    }
  }

  #suspect(mutant: Mutant, number: number): Suspect {
    const {
      runs = 0,
      reached = 0,
      differed = 0,
      conduct = UNKNOWN,
    } = this.#options.begun.get(mutant.id) ?? {};
    return { mutant, number, from: runs, runs, reached, differed, conduct, isOver: false };
  }

  async #bundle(folder: string, mutants: readonly Mutant[]): Promise<WorkerData> {
    const { root } = this.#options;
    const numbers = new Map(mutants.map((mutant, at) => [mutant, at + 1]));
    const numberOf = (mutant: Mutant): number => numbers.get(mutant) as number;
    const write = async (mode: 'choose' | 'watch'): Promise<string> => {
      const file = join(folder, `${mode}.mjs`);
      writeFileSync(file, await bundleMutants(root, mutants, numberOf, mode));
      return pathToFileURL(file).href;
    };
    const [chooser, watcher] = [await write('choose'), await write('watch')];
    return { chooser, watcher, chosen: 0 };
  }

  #groupOf({ file }: Mutant): Group {
    const key = scenariosFor(file).join();
    let group = this.#groups.get(key);
    if (group === undefined) {
      const runs = this.#runsFor(file);
      group = { runs, suspects: [], next: 0, waiting: [], spentMs: 0 };
      this.#groups.set(key, group);
    }
    return group;
  }

  #runsFor(file: string): readonly Run[] {
    return runsFor(file, this.#options.seeds, this.#options.durationMicros);
  }

  /** The seed that has caught it before, if that is one of its own. */
  #knownRun({ id, file }: Mutant): Run | undefined {
    const caught = this.#options.known.get(id)?.caught;
    return caught && this.#runsFor(file).find((it) => isSameRun(it, caught));
  }

  /** The seeds that have caught them before, each with all of its own. */
  #beginWithKnown(group: Group): void {
    const tasks = new Map<string, Task & { readonly suspects: Suspect[] }>();
    for (const suspect of group.suspects) {
      const run = this.#knownRun(suspect.mutant);
      if (run === undefined) continue;
      const { scenario, seed } = run;
      const task = tasks.get(`${scenario} ${seed}`);
      if (task !== undefined) task.suspects.push(suspect);
      else tasks.set(`${scenario} ${seed}`, { group, run, suspects: [suspect] });
    }
    group.waiting.push(...tasks.values());
  }

  async #lane(data: WorkerData): Promise<void> {
    for (let it = this.#untried.shift(); it !== undefined; it = this.#untried.shift()) {
      await this.#evaluateAlone(it, data, FIRST_SEEDS);
      if (!it.isOver) this.#alone.push(it);
    }
    let thread: MutantThread | undefined;
    for (let task = this.#take(); task !== undefined; task = this.#take()) {
      if (thread === undefined) {
        thread = new MutantThread(data);
        await thread.loaded();
      }
      const startedMs = performance.now();
      const isSound = await this.#evaluate(thread, task);
      const { length } = task.group.suspects.filter((it) => !it.isOver);
      task.group.spentMs += (performance.now() - startedMs) / Math.max(1, length);
      if (!isSound) {
        await thread.close();
        thread = undefined;
      }
    }
    await thread?.close();
    for (let it = this.#alone.shift(); it !== undefined; it = this.#alone.shift()) {
      await this.#evaluateAlone(it, data, this.#options.seeds);
      this.#end(it);
    }
  }

  /**
   * Picks the next seed from the group that has used the least time, because seeds of some
   * scenarios take ten times as long as others.
   */
  #take(): Task | undefined {
    if (this.#options.signal.aborted) return undefined;
    const open = [...this.#groups.values()].filter((group) => {
      if (group.waiting.length > 0) return true;
      return group.next < group.runs.length && group.suspects.some((it) => !it.isOver);
    });
    const [group] = open.sort((a, b) => a.spentMs - b.spentMs);
    if (group === undefined) return undefined;
    if (group.waiting.length === 0) {
      const at = group.next++;
      const run = group.runs[at] as Run;
      const suspects = group.suspects.filter((it) => !it.isOver && it.from <= at);
      const parties = [...partiesOf(suspects)];
      while (parties.length > 0) {
        const some = new Set(parties.splice(0, TOGETHER_MAX).flat());
        group.waiting.push({ group, run, suspects: suspects.filter((it) => some.has(it.number)) });
      }
    }
    // If an earlier campaign ran this seed for all of these mutants, take the next one.
    return group.waiting.shift() ?? this.#take();
  }

  /** Whether the thread can go on. */
  async #evaluate(thread: MutantThread, { group, run, suspects }: Task): Promise<boolean> {
    const open = suspects.filter((it) => !it.isOver);
    if (open.length === 0) return true;
    const onVerdict = (verdict: Verdict): void => {
      const { party, failure } = verdict;
      for (const it of open.filter(({ number }) => party.includes(number))) {
        it.conduct = conductAfter(it.conduct, verdict);
        if (failure !== undefined && party.length === 1) this.#end(it, { ...run, ...failure });
      }
    };
    try {
      const outcome = await thread.evaluate({ run, parties: partiesOf(open) });
      if (outcome.isUnclean) return this.#again(run, open);
      if (outcome.spoilt !== undefined) this.#options.onSpoilt(run, outcome.spoilt);
      // A known seed comes out of turn, and counts when its turn has come.
      if (group.runs.includes(run)) for (const it of open) note(it, outcome);
      outcome.verdicts.forEach(onVerdict);
      return true;
    } catch (error) {
      if (!(error instanceof Lost) || error.party.length === 0) throw error;
      const { party, message: detail } = error;
      const only = open.find(({ number }) => party.length === 1 && number === party[0]);
      if (only !== undefined) note(only, { reached: party, differed: party });
      onVerdict({ party, failure: { invariant: 'lost', detail }, isSame: false });
      group.waiting.unshift({ group, run, suspects: open });
      return false;
    }
  }

  /** In another thread; alone when it was a crowd of one. */
  #again(run: Run, suspects: readonly Suspect[]): false {
    const open = suspects.filter((it) => !it.isOver);
    const [first] = open;
    if (first === undefined) return false;
    if (suspects.length === 1) {
      this.#alone.push(first);
      const { suspects: all } = this.#groupOf(first.mutant);
      all.splice(all.indexOf(first), 1);
      return false;
    }
    for (const suspect of open) {
      const group = this.#groupOf(suspect.mutant);
      group.waiting.push({ group, run, suspects: [suspect] });
    }
    return false;
  }

  /** Chosen before anything is loaded. */
  async #evaluateAlone(suspect: Suspect, data: WorkerData, seeds: number): Promise<void> {
    const { number, mutant } = suspect;
    if (this.#options.signal.aborted || suspect.runs >= seeds) return;
    const thread = new MutantThread({ ...data, chosen: number });
    let run: Run | undefined;
    try {
      await thread.loaded();
      const known = this.#knownRun(mutant);
      const next = this.#runsFor(mutant.file).slice(suspect.runs, seeds);
      for (run of known === undefined ? next : [known, ...next]) {
        if (this.#options.signal.aborted) break;
        const outcome = await thread.evaluate({ run, parties: [[number]] });
        if (run !== known) note(suspect, outcome);
        const failure = outcome.verdicts[0]?.failure;
        if (failure !== undefined) return this.#end(suspect, { ...run, ...failure });
      }
    } catch (error) {
      if (!(error instanceof Lost)) throw error;
      const at = run ?? { scenario: 'none', seed: 0, durationMicros: 0 };
      const invariant = run === undefined ? 'at load' : 'lost';
      this.#end(suspect, { ...at, invariant, detail: error.message });
    } finally {
      await thread.close();
    }
  }

  #end(suspect: Suspect, caught?: Run & Failure): void {
    if (suspect.isOver) return;
    suspect.isOver = true;
    const { mutant, reached, differed, conduct } = suspect;
    // Its turn had not come when the time was over.
    if (suspect.runs === 0 && caught === undefined) return;
    // The place of that seed among its own, also if it was tried first.
    const place = this.#runsFor(mutant.file).findIndex((it) => isSameRun(it, caught));
    const runs = place < 0 ? suspect.runs : place + 1;
    this.#options.onResult({ mutant, runs, reached, differed, conduct, ...(caught && { caught }) });
  }
}

function isSameRun(one: Run, other: Run | undefined): boolean {
  return one.scenario === other?.scenario && one.seed === other.seed;
}

function note(suspect: Suspect, { reached, differed }: Watched): void {
  suspect.runs++;
  if (reached.includes(suspect.number)) suspect.reached++;
  if (differed.includes(suspect.number)) suspect.differed++;
}

/** The mutants in code that runs when the modules load, whose results persist. */
async function reachedAtLoad(data: WorkerData): Promise<ReadonlySet<number>> {
  const thread = new MutantThread(data);
  try {
    return new Set((await thread.loaded()).reached);
  } finally {
    await thread.close();
  }
}
