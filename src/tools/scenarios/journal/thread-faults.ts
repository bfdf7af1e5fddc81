/** The faults that hit a shared thread as a whole: crashes, and errors of its journal's files. */
import type { Prng } from '../../../runtime/random/prng.js';
import type { SharedThread } from '../../sim/shared-thread.js';
import type { DiskFaults } from '../../sim/simulated-disk.js';
import type { Simulation } from '../../sim/simulation.js';

export const JOURNAL_RARE_STATES: readonly string[] = [
  'journal: copies deleted by a checkpoint',
  'journal: copies deleted with the journal',
  'journal: replayed for all logs',
  'journal: replayed for one log',
  'journal: turned off',
];

/** Crashes the thread, its process or its server. The next journal gets new fault settings. */
export function crashThread(sim: Simulation, thread: SharedThread, random: Prng): void {
  const kind = random.pick(['power', 'power', 'process', 'process', 'thread'] as const);
  const faults = sampleDiskFaults(random);
  if (!sim.allowsFault('thread', thread.name, `has a ${kind} failure`)) return;
  thread.checkDurability();
  thread.crash(kind);
  thread.setJournalFaults(faults);
}

/** Most samples have no errors, because the first failed sync turns the journal off. */
export function sampleDiskFaults(random: Prng): Partial<DiskFaults> {
  return {
    syncMicrosMin: 100,
    syncMicrosMean: random.pick([100, 500, 4000]),
    syncFailureChance: random.bernoulli(1, 4) ? 150_000 : 0,
    writeFailureChance: random.bernoulli(1, 10) ? 50_000 : 0,
    isFull: random.bernoulli(1, 16),
  };
}
