/** The parts of `state` events that threads, the simulator and the visualizer share. */
import type { AnyStateMachine } from 'xstate';
import { chartModel } from '../chart-model/extract.js';
import type { TraceBody } from './record.js';

/** A sample omits its chart if it would be longer. Lines of a trace file have 65,536 characters. */
const SAMPLE_CHARS_MAX = 64_000;

export type Sample = Extract<TraceBody, { type: 'state' }>;

/** Whether a sample's `shown` marks an actor of a module of `defineSystem`. */
export function isSystemActor(shown: unknown): boolean {
  return Object(shown).type === 'system';
}

/** Adds the machine's chart to the sample, so that the visualizer can draw any machine. */
export function withChart(sample: Sample, machine: AnyStateMachine): Sample {
  try {
    const charted = { ...sample, chart: JSON.stringify(chartModel(machine)) };
    return JSON.stringify(charted).length <= SAMPLE_CHARS_MAX ? charted : sample;
  } catch {
    // Observing an actor must not crash it, even if its machine cannot be drawn.
    return sample;
  }
}
