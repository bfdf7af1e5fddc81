/** The model of the election time view: experiments, their elections, and links to these. */

import type { Micros } from '../../../../actors/ports.js';
import { formatCount, plural } from '../../../runtime/support/counts.js';
import { type ElectionSettings, raftElection } from '../../scenarios/raft/election.js';
import { GIVE_UP_MESSAGES } from '../../scenarios/raft/election-trial.js';
import { SimulationSession } from '../../sim-api/index.js';
import { PAPER_NODES, PAPER_RANGES, type PaperResults, RECOMMENDED } from './paper-elections.js';
import type { Setup } from './player.js';
import { toHash } from './run-hash.js';

export const ELECTIONS = 1000;
/** An experiment stops if none of this many first elections finishes. */
const HOPELESS_ELECTIONS = 10;

export const VARIANTS = {
  plain: 'Plain Raft',
  conclave: 'Conclave without failure detector',
  detector: 'Conclave with failure detector',
} as const;

export const NUMBER_FIELDS = {
  minMs: { label: 'Min timeout', unit: 'ms', min: 2, max: 60_000, isWhole: true },
  maxMs: { label: 'Max timeout', unit: 'ms', min: 2, max: 60_000, isWhole: true },
  nodes: { label: 'Nodes', unit: '', min: 3, max: 9, isWhole: true },
  latencyMs: { label: 'One-way latency', unit: 'ms', min: 0, max: 10_000, isWhole: false },
  lossPercent: { label: 'Message loss', unit: '%', min: 0, max: 100, isWhole: false },
} as const;

export type NumberField = keyof typeof NUMBER_FIELDS;

export interface Experiment extends Readonly<Record<NumberField, number>> {
  readonly variant: keyof typeof VARIANTS;
  readonly hasShortLogs: boolean;
}

/** At this latency, the fastest simulated elections take as long as the paper's fastest. */
const PAPER_LATENCY_MS = 2;

export function paperExperiment({ minMs, maxMs } = RECOMMENDED): Experiment {
  const network = { nodes: PAPER_NODES, latencyMs: PAPER_LATENCY_MS, lossPercent: 0 };
  return { variant: 'plain', minMs, maxMs, ...network, hasShortLogs: true };
}

/** The defaults of a cluster of three servers, on the network of the paper. */
export const CLUSTER: Experiment = {
  ...paperExperiment(),
  variant: 'detector',
  minMs: 600,
  maxMs: 1200,
  nodes: 3,
  hasShortLogs: false,
};

/** The two halves of the paper's Figure 16. */
export const PRESETS = {
  'Top: randomness': PAPER_RANGES.filter((it) => it.minMs === 150).map(paperExperiment),
  'Bottom: shorter timeouts': PAPER_RANGES.filter((it) => it.maxMs === 2 * it.minMs).map(
    paperExperiment,
  ),
};

/** Returns a message for the first invalid number, or undefined if all are valid. */
export function problemOf(given: Experiment): { field: NumberField; text: string } | undefined {
  for (const field of Object.keys(NUMBER_FIELDS) as NumberField[]) {
    const { label, unit, min, max, isWhole } = NUMBER_FIELDS[field];
    const value = given[field];
    if (value >= min && value <= max && (!isWhole || Number.isInteger(value))) continue;
    const range = `from ${min} to ${formatCount(max)}${unit === 'ms' ? ' ms' : unit}`;
    return { field, text: `${label} must be a ${isWhole ? 'whole ' : ''}number ${range}.` };
  }
  if (given.minMs <= given.maxMs) return undefined;
  return {
    field: 'maxMs',
    text: `Max timeout must be at least the minimum, ${given.minMs} ms.`,
  };
}

/** Names an experiment. Two experiments are equal if their names are. */
export function namesOf(experiment: Experiment): readonly [title: string, details: string] {
  const { variant, minMs, maxMs, nodes, latencyMs, lossPercent, hasShortLogs } = experiment;
  const details = [plural(nodes, 'node'), `${latencyMs} ms latency`];
  if (lossPercent > 0) details.push(`${lossPercent}% loss`);
  if (hasShortLogs) details.push('short logs');
  return [`${VARIANTS[variant]}, ${minMs}–${maxMs} ms`, details.join(', ')];
}

export function isSameExperiment(a: Experiment, b: Experiment): boolean {
  return namesOf(a).join() === namesOf(b).join();
}

export interface Election {
  readonly seed: number;
  /** The time without a leader. Infinity if the election did not finish. */
  readonly ms: number;
  /** The name of the invariant that the run violated, as an edit of Raft can cause. */
  readonly violation: string | undefined;
  /** The simulator's position at the end of the election. */
  readonly end: { readonly step: number; readonly at: Micros };
}

function setupOf(experiment: Experiment, seed: number): Setup {
  const settings: ElectionSettings = {
    timeoutFromMillis: experiment.minMs,
    timeoutToMillis: experiment.maxMs,
    latencyMicros: Math.round(1000 * experiment.latencyMs),
    lossPpm: Math.round(10_000 * experiment.lossPercent),
    plainRaft: experiment.variant === 'plain',
    failureDetector: experiment.variant === 'detector',
    shortLogs: experiment.hasShortLogs,
  };
  return { scenario: raftElection.name, seed, nodes: experiment.nodes, isCalm: true, settings };
}

/** Runs the session that the election's link opens, so the visualizer replays the same events. */
export function runElection(experiment: Experiment, seed: number): Election {
  const session = new SimulationSession(setupOf(experiment, seed));
  while (!session.run.isDone() && session.step());
  const end = { step: session.steps, at: session.now };
  return { seed, ms: outcomeOf(session).ms, violation: session.violations[0]?.invariant, end };
}

/** Describes the election that a session of `raft-election` has run. */
export function outcomeOf({ run, violations }: SimulationSession) {
  const { 'election.failedAt': failedAt, 'election.electedAt': electedAt } = run.counters?.() ?? {};
  if (violations.length > 0)
    return { failedAt, ms: Infinity, text: 'The run ends in a violation.' };
  if (failedAt === undefined) {
    return { failedAt, ms: Infinity, text: `No leader was stable within ${GIVE_UP_TEXT}.` };
  }
  const ms = ((electedAt ?? Infinity) - failedAt) / 1000;
  const result = Number.isFinite(ms)
    ? `The election takes ${millisText(ms)} ms`
    : `No new leader is elected within ${GIVE_UP_TEXT}`;
  return { failedAt, ms, text: `The leader has just frozen. ${result}.` };
}

const GIVE_UP_TEXT = `${formatCount(GIVE_UP_MESSAGES)} messages`;

/** Returns the URL fragment that opens the election in the visualizer. */
export function electionLink(experiment: Experiment, { seed, end }: Election): string {
  const run = { setup: setupOf(experiment, seed), driven: { actions: [], end } };
  return `#${toHash(run)}&show=election`;
}

/** The elections of one experiment. They have the seeds 1, 2, and so on. */
export class Curve {
  readonly experiment: Experiment;
  /** The published results, if the paper has this experiment. */
  readonly paper: PaperResults | undefined;
  /** Sorted by time, with the unfinished elections last. */
  readonly elections: Election[] = [];
  /** The number of elections that have a winner. */
  finished = 0;

  constructor(experiment: Experiment) {
    this.experiment = experiment;
    this.paper = PAPER_RANGES.find((it) =>
      isSameExperiment(paperExperiment(it), experiment),
    )?.paper;
  }

  /** The number of elections that should run next. */
  get remaining(): number {
    return (this.finished === 0 ? HOPELESS_ELECTIONS : ELECTIONS) - this.elections.length;
  }

  add(elections: readonly Election[]): void {
    this.elections.push(...elections);
    this.elections.sort((a, b) => (a.ms === b.ms ? a.seed - b.seed : a.ms - b.ms));
    this.finished += elections.filter(({ ms }) => Number.isFinite(ms)).length;
  }

  /** Returns the election at a percentile (0 … 1). Unfinished elections count as the slowest. */
  at(share: number): Election | undefined {
    return this.elections[Math.max(1, Math.ceil(share * this.elections.length)) - 1];
  }

  get meanMs(): number {
    return this.elections.reduce((sum, { ms }) => sum + ms, 0) / this.elections.length;
  }

  /** Explains the unfinished elections. Empty if there are none. */
  get warning(): string {
    const { elections, finished } = this;
    const broken = elections.find(({ violation }) => violation !== undefined);
    if (broken !== undefined) return `Seed ${broken.seed} violates ${broken.violation}.`;
    if (finished === elections.length) return '';
    const share = `${formatCount(elections.length - finished)} of ${formatCount(elections.length)}`;
    const text = `${share} elections did not finish within ${GIVE_UP_TEXT}.`;
    if (finished > 0 || this.remaining > 0) return text;
    return `Stopped: ${text} Try longer or more random timeouts, or less latency or loss.`;
  }
}

/** Formats milliseconds, without the unit. */
export function millisText(ms: number): string {
  if (ms === Infinity) return 'unfinished';
  return ms < 100 ? String(Number(ms.toFixed(1))) : formatCount(Math.round(ms));
}
