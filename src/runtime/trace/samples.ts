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

/** Whether a sample's `shown` marks an actor whose links to other such actors are reliable. */
export function isReliableActor(shown: unknown): boolean {
  return isSystemActor(shown) && Object(shown).isReliable === true;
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

/** The members of a family, or of one of its partitions, in the `members` of a sample's `shown`. */
export interface MemberCounts {
  readonly total: number;
  /** The members that have crashed too often to restart. */
  readonly failed: number;
  /** The number of members in each state, by its path. */
  readonly states: Readonly<Record<string, number>>;
}

export const NO_MEMBERS: MemberCounts = { total: 0, failed: 0, states: {} };

/** Returns undefined unless the sample's `shown` is that of a family. */
export function membersIn(shown: unknown): MemberCounts | undefined {
  const { members } = Object(shown);
  return isSystemActor(shown) && members ? { ...NO_MEMBERS, ...members } : undefined;
}

export function sumOfCounts(partitions: readonly MemberCounts[]): MemberCounts {
  const sum = { total: 0, failed: 0 };
  const states = new Map<string, number>();
  for (const members of partitions) {
    sum.total += members.total;
    sum.failed += members.failed;
    for (const [path, count] of Object.entries(members.states)) {
      states.set(path, (states.get(path) ?? 0) + count);
    }
  }
  return { ...sum, states: Object.fromEntries(states) };
}
