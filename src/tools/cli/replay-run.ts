/** Runs `conclave replay`: reads a trace file, reruns its seed and compares the events. */

import { plural } from '../../runtime/support/counts.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { readTrace, type Trace } from '../../runtime/trace/trace-file.js';
import { findLabTest } from '../labs/catalog.js';
import { replayWith, type TraceReplay } from '../sim-api/replay-trace.js';
import type { ExitCode, Invocation } from './command.js';
import { readInputText } from './input-text.js';

export function runReplay({ operands, output }: Invocation<unknown>): ExitCode {
  const { trace } = readTraceFile(operands[0] as string);
  const replayed = replayWith(trace, findLabTest(trace.header.scenario)?.scenario);
  const { scenario, seed, traceHash, violations } = replayed.result;
  const [violation] = violations;
  const events = trace.events.length;
  output.report({
    scenario,
    seed,
    events,
    outcome: replayed.type,
    ...(replayed.type === 'differs' && { position: replayed.position }),
    traceHash,
    violations,
  });
  output.print(`${scenario}, seed ${seed}: ${describe(replayed, events)}; trace hash ${traceHash}`);
  if (violation !== undefined) {
    const { step, invariant, detail } = violation;
    output.print(`SEED=${seed} SCENARIO=${scenario} STEP=${step} INVARIANT=${invariant}`);
    output.note(`  ${detail}`);
  }
  return replayed.type === 'same' && violation === undefined ? 0 : 1;
}

function describe(replayed: TraceReplay, events: number): string {
  if (replayed.type === 'same') return `the same ${plural(events, 'event')}`;
  const { position, recorded, replayed: now } = replayed;
  if (recorded === undefined) {
    const ended = `the trace ends after ${plural(position, 'event')}`;
    return `${ended}, but the replay continues with ${JSON.stringify(now)}`;
  }
  const is = now === undefined ? 'the end of the run' : JSON.stringify(now);
  return `event ${position} was ${JSON.stringify(recorded)} but is now ${is}`;
}

/** Reads and validates a trace file. Throws `INPUT`. */
export function readTraceFile(file: string): { readonly text: string; readonly trace: Trace } {
  const text = readInputText('trace', file);
  try {
    return { text, trace: readTrace(text.split('\n')) };
  } catch (cause) {
    const message = `${file}: ${messageOf(cause)}; pass a file written by 'conclave sim --trace'`;
    throw new ConclaveError('INPUT', message, { cause });
  }
}
