/** Runs one seed of one lab test on a worker thread. */
import { crc32 } from 'node:zlib';
import { messageOf } from '../../src/runtime/support/errors.js';
import { MemoryRecorder, TRACE_VERSIONS } from '../../src/runtime/trace/record.js';
import { formatTrace } from '../../src/runtime/trace/trace-file.js';
import { LAB_TESTS } from './labs.js';
import type { Outcome } from './suite.js';

/** Plain data. */
export interface SeedTask {
  /** `raft/B/Backup` */
  readonly path: string;
  readonly seed: number;
  readonly bug: string | undefined;
  readonly checksInvariants: boolean;
  readonly isTraced: boolean;
}

export interface SeedVerdict {
  readonly seed: number;
  readonly outcome: Outcome;
  /** The text of the trace file. */
  readonly trace?: string;
}

export default function runSeed({ path, seed, isTraced, ...options }: SeedTask): SeedVerdict {
  const test = LAB_TESTS.find(({ lab, part, name }) => `${lab}/${part}/${name}` === path);
  if (test === undefined) throw new RangeError(`there is no test '${path}'`);
  const recorder = isTraced ? new MemoryRecorder() : undefined;
  const outcome = guarded(() => test.run({ seed, recorder, crc: crc32, ...options }));
  if (recorder === undefined) return { seed, outcome };
  const header = {
    trace: 'conclave',
    version: TRACE_VERSIONS.sim,
    host: 'sim',
    seed: String(seed),
    scenario: path,
    options: options.bug === undefined ? {} : { bug: options.bug },
  } as const;
  return { seed, outcome, trace: [...formatTrace(header, recorder.events())].join('') };
}

/** A run that breaks off is a find like any other, and its seed must not be lost. */
function guarded(run: () => Outcome): Outcome {
  try {
    return run();
  } catch (error) {
    const failure = `it broke off: ${messageOf(error)}`;
    return {
      failure,
      millis: 0,
      calls: undefined,
      bytes: undefined,
      operations: 0,
      traceHash: undefined,
    };
  }
}
