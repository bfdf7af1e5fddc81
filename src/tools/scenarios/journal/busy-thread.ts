/**
 * A shared thread under heavy load. The replicas of a simulated store write a few times per second,
 * so their syncs, checkpoints and crashes rarely overlap. The logs of this thread get a random
 * record every millisecond, and crash many times per second. `SharedThread` checks them.
 */
import type { Prng } from '../../../runtime/random/prng.js';
import { codeOf } from '../../../runtime/support/errors.js';
import { type DiskOwner, GOOD_DISK, SimDisk } from '../../sim/disk.js';
import type { ScenarioRun } from '../../sim/scenario.js';
import { type JournalHooks, SharedThread } from '../../sim/shared-thread.js';
import { HEALTHY_DISK } from '../../sim/simulated-disk.js';
import type { Simulation } from '../../sim/simulation.js';
import { crashThread, sampleDiskFaults } from './thread-faults.js';

const NAME = 'busy';
/** The load comes in bursts, which the shrinker can remove. A crash starts each burst. */
const BURST_COUNT = 30;
const STEPS_PER_BURST_MAX = 160;
const STEP_MICROS = 500;

/** Adds a busy thread to a run. All its writes must become durable once the faults stop. */
export function withBusyThread(
  run: ScenarioRun,
  sim: Simulation,
  hooks: JournalHooks | undefined,
): ScenarioRun {
  const busy = new BusyThread(sim, hooks);
  return {
    ...run,
    heal: (lost) => {
      busy.heal();
      run.heal?.(lost);
    },
    isDone: () => run.isDone() && busy.isDone,
    describe: () => (busy.isDone ? (run.describe?.() ?? '') : 'a log still waits for its sync'),
  };
}

class BusyThread {
  readonly #sim: Simulation;
  readonly #random: Prng;
  readonly #thread: SharedThread;
  readonly #writers: readonly LogWriter[];
  #burstsLeft = BURST_COUNT;
  #stepsLeft = 0;

  constructor(sim: Simulation, hooks: JournalHooks | undefined) {
    this.#sim = sim;
    this.#random = sim.stream('busy-thread');
    // Some batches bypass the journal even in the seeds that keep its limits large.
    const mayCopy = (): boolean => this.#random.bernoulli(15, 16);
    const options = { checkpointMicros: 8000, mayCopy, hooks };
    const thread = new SharedThread(NAME, sim.kernel, options);
    this.#thread = thread;
    this.#writers = Array.from({ length: this.#random.uniform(2, 4) }, (_, at) => {
      return new LogWriter(new SimDisk(`log${at + 1}@${NAME}`, sim.kernel, { thread }));
    });
    this.#scheduleStep();
  }

  get isDone(): boolean {
    return this.#writers.every((writer) => writer.isSynced);
  }

  heal(): void {
    this.#burstsLeft = 0;
    this.#stepsLeft = 0;
    this.#thread.setJournalFaults(HEALTHY_DISK);
    for (const { disk } of this.#writers) disk.setFaults(GOOD_DISK);
  }

  #scheduleStep(): void {
    this.#sim.after(this.#random.exponential(STEP_MICROS), () => {
      if (this.#stepsLeft-- > 0) this.#step();
      else if (this.#burstsLeft-- > 0) this.#startBurst();
      else return;
      this.#scheduleStep();
    });
  }

  #startBurst(): void {
    const random = this.#random;
    crashThread(this.#sim, this.#thread, random);
    const steps = random.below(STEPS_PER_BURST_MAX);
    const text = `writes to its logs and restarts them for ${steps} steps`;
    if (!this.#sim.allowsOperation('burst', NAME, text)) return;
    this.#stepsLeft = steps;
    for (const { disk } of this.#writers) disk.setFaults(sampleDiskFaults(random));
  }

  #step(): void {
    const random = this.#random;
    const writer = random.pick(this.#writers);
    const roll = random.below(200);
    try {
      if (!writer.isOpen) writer.open();
      else if (roll < 1) this.#stopAll();
      else if (roll < 2) writer.replace();
      else if (roll < 4) writer.close();
      else if (roll < 7) writer.failed();
      else if (roll < 9) this.#thread.setJournalFaults(sampleDiskFaults(random));
      else if (roll < 13) this.#thread.checkDurability();
      else if (roll < 28) writer.truncate(random.below(8));
      else writer.write(sampleRecord(random));
    } catch (error) {
      // The disk has reported a corrupt log as a violation.
      if (codeOf(error) !== 'STORAGE' && codeOf(error) !== 'DATA_CORRUPT') throw error;
      writer.failed();
    }
  }

  /** The last log to leave deletes the journal. */
  #stopAll(): void {
    for (const writer of this.#writers) if (writer.isOpen) writer.close();
  }
}

/** Most records share a sector with their neighbors. Some are larger than a segment. */
function sampleRecord(random: Prng): Uint8Array {
  const length = random.below(random.bernoulli(1, 16) ? 2000 : 200);
  return new Uint8Array(length).fill(random.below(256));
}

/** Uses a disk as an actor does. */
class LogWriter implements DiskOwner {
  readonly disk: SimDisk;
  isOpen = false;
  /** The sequence numbers of the last written record, and of the last durable one. */
  #written = 0;
  #durable = 0;

  constructor(disk: SimDisk) {
    this.disk = disk;
  }

  get isSynced(): boolean {
    return !this.isOpen || this.#durable === this.#written;
  }

  open(): void {
    this.disk.open(this);
    this.isOpen = true;
    this.#written = this.disk.nextSequence - 1;
    this.#durable = this.#written;
  }

  write(record: Uint8Array): void {
    this.disk.write([record], ++this.#written);
  }

  truncate(keptCount: number): void {
    this.disk.truncateBefore(this.#durable - keptCount);
  }

  close(): void {
    this.isOpen = false;
    this.disk.close();
  }

  /** Starts a new log under the same name, while the journal may have copies of the old one. */
  replace(): void {
    this.close();
    this.disk.wipe();
  }

  synced(upTo: number): void {
    this.#durable = upTo;
  }

  failed(): void {
    this.isOpen = false;
    this.disk.crash('process');
  }
}
