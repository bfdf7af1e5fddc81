/**
 * Measures failover as a client sees it: the longest gap in acknowledged writes after the leader
 * fails. The servers have default options. The client sends one write every 5 ms through a
 * follower, without waiting for earlier writes. etcd gets the same faults if it is installed.
 */
import type { ChildProcess } from 'node:child_process';
import { once } from 'node:events';
import { setTimeout as sleep } from 'node:timers/promises';
import { SENDS_SIGNALS } from '../src/runtime/platform/system.js';
import { stream } from '../src/runtime/random/prng.js';
import { ConclaveError, usage } from '../src/runtime/support/errors.js';
import type { Benchmark, Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { Budget } from './framework/budget.js';
import { durationOption, TIMEOUT_OPTIONS } from './framework/options.js';
import { summarise } from './framework/statistics.js';
import type { Connection } from './load/connection.js';
import {
  type Deployment,
  startCluster,
  startControlled,
  startEtcd,
} from './systems/deployments.js';
import { titleOfPeer } from './systems/installed.js';
import { Sandbox, stop } from './systems/sandbox.js';

type Fault = 'thread' | 'SIGKILL' | 'SIGTERM' | 'SIGSTOP';

const CASES: Readonly<Record<Fault, string>> = {
  thread: 'thread dies (one process)',
  SIGKILL: 'process killed (SIGKILL)',
  SIGTERM: 'process stopped (SIGTERM)',
  SIGSTOP: 'process frozen (SIGSTOP)',
};

/** The faults of the overview. They get a trial even in the shortest run. */
const MAIN_FAULTS: readonly Fault[] = ['SIGKILL', 'SIGSTOP'];

const WRITE_EVERY_MS = 5;
/** The client writes for this long before the fault. */
const BEFORE_MS = 400;
/** The time before a freeze is longer, because followers learn the leader's timing from traffic. */
const BEFORE_FREEZE_MS = 1200;
/** A trial continues for this long after writes resume, in case they stop again. */
const AFTER_MS = 200;
/**
 * A leader stays frozen for this long after its trial, so that the freeze outlasts an election
 * timeout. Followers take a shorter freeze for a pause, and wait longer the next time.
 */
const FROZEN_MS = 400;
/** A thawed leader gets this long to step down, because it would drop a write until then. */
const THAW_MS = 100;
/** The fault comes up to this much later, so that it has a random phase to the heartbeats. */
const JITTER_MS = 100;
/** A trial fails if writes have not resumed after this time plus ten election timeouts. */
const GAP_MS_MAX = 30_000;
/** Each pending write holds a connection. Above this number, the oldest write is abandoned. */
const PENDING_MAX = 400;
const TIMELINE = { fromMs: -100, stepMs: 10 };
const VALUE = Buffer.from('v');

/** An acknowledged write. The times are milliseconds since the fault. */
export interface Acknowledged {
  readonly sentMs: number;
  readonly doneMs: number;
}

/** Returns the longest time without an acknowledgement, from the fault until `endMs`. */
export function longestGap(writes: readonly Acknowledged[], endMs: number): number {
  const times = [0, ...writes.map(({ doneMs }) => doneMs).filter((ms) => ms > 0), endMs];
  return times.reduce((longest, ms, index) => Math.max(longest, ms - (times[index - 1] ?? 0)), 0);
}

/** Sends writes at a steady rate. A write never waits behind another on the same connection. */
function startWriter(open: () => Connection) {
  const writes: Acknowledged[] = [];
  const idle: Connection[] = [];
  const pending = new Set<Connection>();
  const timer = setInterval(() => {
    if (pending.size >= PENDING_MAX) pending.values().next().value?.close();
    const connection = idle.pop() ?? open();
    const sentMs = performance.now();
    pending.add(connection);
    connection.send('failover', VALUE, (error) => {
      pending.delete(connection);
      if (error !== undefined) return connection.close();
      writes.push({ sentMs, doneMs: performance.now() });
      idle.push(connection);
    });
  }, WRITE_EVERY_MS);
  const close = (): void => {
    clearInterval(timer);
    for (const connection of [...idle, ...pending]) connection.close();
  };
  return { writes, close };
}

/** One kind of fault on one system. */
interface Subject {
  readonly system: 'Conclave' | 'etcd';
  readonly fault: Fault;
  readonly deployment: Deployment;
  readonly gapsMs: number[];
  /** The writes of each trial. */
  readonly timelines: (readonly Acknowledged[])[];
}

async function command(child: ChildProcess, word: string, signal: AbortSignal): Promise<void> {
  const reply = once(child, 'message', { signal });
  child.send(word);
  await reply;
}

/** Resolves once the leader can no longer acknowledge a write. */
async function inject(fault: Fault, child: ChildProcess, signal: AbortSignal): Promise<void> {
  if (fault === 'thread') await command(child, 'kill', signal);
  else if (fault === 'SIGSTOP') child.kill(fault);
  else await stop(child, fault);
}

/** Fails the leader and records the gap. Resolves with a function that brings the leader back. */
async function runTrial(subject: Subject, context: RunContext): Promise<() => Promise<void>> {
  const { system, fault, deployment, gapsMs } = subject;
  const { signal, seed, run } = context;
  const leader = await deployment.ready();
  const child = deployment.processes[leader] as ChildProcess;
  const port = deployment.ports[(leader + 1) % deployment.ports.length] as number;
  const beforeMs = fault === 'SIGSTOP' ? BEFORE_FREEZE_MS : BEFORE_MS;
  const random = stream(seed, `failover ${run} ${fault} ${gapsMs.length}`);
  const writer = startWriter(() => deployment.connect(port));
  try {
    await sleep(beforeMs + random.below(JITTER_MS), undefined, { signal });
    // A restarted server can take over the leadership. The fault would then hit a follower.
    if ((await deployment.ready()) !== leader) return async () => {};
    const faultMs = performance.now();
    // The time after which a write cannot have reached the old leader.
    let downMs = Infinity;
    const injected = inject(fault, child, signal).then(() => {
      downMs = performance.now() + WRITE_EVERY_MS;
    });
    const limitMs = GAP_MS_MAX + 10 * context.option('to');
    for (;;) {
      await Promise.race([
        sleep(20, undefined, { signal }),
        ...(downMs < Infinity ? [] : [injected]),
      ]);
      const resumedMs = writer.writes.find(({ sentMs }) => sentMs > downMs)?.doneMs ?? Infinity;
      const nowMs = performance.now();
      // Only an acknowledgement ends the trial, so that a second gap is measured in full.
      if ((writer.writes.at(-1)?.doneMs ?? 0) > resumedMs + AFTER_MS) break;
      if (nowMs - faultMs < limitMs) continue;
      const message = `${system} did not resume writes within ${limitMs / 1000} s: ${CASES[fault]}`;
      throw new ConclaveError('TIMEOUT', `${message}. Try again on an idle machine.`);
    }
    const writes = writer.writes.map(({ sentMs, doneMs }) => {
      return { sentMs: sentMs - faultMs, doneMs: doneMs - faultMs };
    });
    gapsMs.push(longestGap(writes, performance.now() - faultMs));
    subject.timelines.push(writes);
  } finally {
    writer.close();
  }
  return async () => {
    if (fault === 'thread') return command(child, 'restart', signal);
    if (fault === 'SIGSTOP') {
      await sleep(FROZEN_MS, undefined, { signal });
      child.kill('SIGCONT');
      await sleep(THAW_MS, undefined, { signal });
    } else {
      deployment.restart(leader);
    }
    await deployment.ready();
  };
}

async function startSubjects(sandbox: Sandbox, context: RunContext): Promise<Subject[]> {
  const { option, against, isOverview } = context;
  const settings = { replicas: option('nodes'), electionMs: option('from') || undefined };
  const [single, cluster, etcd] = await Promise.all([
    isOverview ? undefined : startControlled(sandbox, settings),
    startCluster(sandbox, settings),
    against.includes('etcd') ? startEtcd(sandbox, settings) : undefined,
  ]);
  const subject = (system: Subject['system'], fault: Fault, deployment?: Deployment): Subject[] =>
    deployment === undefined ? [] : [{ system, fault, deployment, gapsMs: [], timelines: [] }];
  const possible: Fault[] = SENDS_SIGNALS ? ['SIGKILL', 'SIGTERM', 'SIGSTOP'] : ['SIGKILL'];
  const signals = possible.filter((fault) => !isOverview || MAIN_FAULTS.includes(fault));
  return [
    ...subject('Conclave', 'thread', single),
    ...signals.flatMap((it) => [...subject('Conclave', it, cluster), ...subject('etcd', it, etcd)]),
  ];
}

/** Gives the subjects trials in turn while they fit in the time budget. */
async function runTrials(
  subjects: readonly Subject[],
  budget: Budget,
  context: RunContext,
): Promise<void> {
  const trials = context.option('trials');
  const lastTrialMs = new Map<Subject, number>();
  const lastRecoveryMs = new Map<Subject, number>();
  const finished = new Set<Deployment>();
  const isDue = (subject: Subject, delayMs = 0): boolean => {
    const { deployment, gapsMs, fault } = subject;
    if (finished.has(deployment) || gapsMs.length >= trials) return false;
    if (gapsMs.length === 0 && MAIN_FAULTS.includes(fault)) return true;
    return delayMs + (lastTrialMs.get(subject) ?? 0) < budget.remainingMs;
  };
  while (subjects.some((subject) => isDue(subject))) {
    for (const subject of subjects) {
      if (!isDue(subject)) continue;
      context.progress(`${subject.system}, ${subject.fault}, trial ${subject.gapsMs.length + 1}`);
      const startMs = performance.now();
      const recover = await runTrial(subject, context);
      const endMs = performance.now();
      lastTrialMs.set(subject, endMs - startMs);
      // A restart takes longer than a trial, so it is skipped if no trial would fit after it.
      const sharing = subjects.filter(({ deployment }) => deployment === subject.deployment);
      if (sharing.some((it) => isDue(it, lastRecoveryMs.get(subject)))) await recover();
      else finished.add(subject.deployment);
      lastRecoveryMs.set(subject, performance.now() - endMs);
    }
  }
}

async function measure(sandbox: Sandbox, context: RunContext): Promise<Row[]> {
  const budget = new Budget(secondsOf(context));
  context.progress('starting the servers');
  const subjects = await startSubjects(sandbox, context);
  // A trial is mostly idle waiting, so the overview saves time by running both systems at once.
  // Its rounds end with the kill, which saves the last restart.
  const lanes = context.isOverview
    ? ['Conclave', 'etcd'].map((name) => subjects.filter(({ system }) => system === name).reverse())
    : [subjects];
  await Promise.all(lanes.map((lane) => runTrials(lane, budget, context)));
  return subjects.flatMap((subject) => [...gapRows(subject, subjects), ...timelineRows(subject)]);
}

/** An explicit number of trials runs to the end, unless a duration is set too. */
function secondsOf({ option, isSet }: RunContext): number {
  return isSet('trials') && !isSet('duration') ? Infinity : option('duration');
}

const nameOf = (system: string, fault: string): string => `${system.toLowerCase()}: ${fault}`;
const titleOf = (system: Subject['system']): string =>
  system === 'etcd' ? titleOfPeer(system) : system;

function gapRows({ system, fault, gapsMs }: Subject, subjects: readonly Subject[]): Row[] {
  const row = (column: string, unit: string, value: number): Row => {
    const cell = { case: CASES[fault], group: titleOf(system), column };
    return { name: `${nameOf(system, fault)}, ${column}`, unit, value, cell };
  };
  const count = row('trials', 'trials', gapsMs.length);
  if (gapsMs.length === 0) return [count];
  const { median, max } = summarise(gapsMs);
  const oursMs = (subjects.find((it) => it.fault === fault) as Subject).gapsMs;
  const cell = { case: CASES[fault], column: system, ratio: 'times' } as const;
  const hasRatio = system === 'etcd' && oursMs.length > 0;
  return [
    count,
    { ...row('median', 'ms', median), samples: gapsMs },
    row('max', 'ms', max),
    ...(hasRatio ? [{ ...row('ratio', '×', median / summarise(oursMs).median), cell }] : []),
  ];
}

/**
 * Returns the time since the last acknowledgement, at regular points. Unlike a rate, it needs no
 * window, which would blur a short gap and move its start.
 */
export function gapOverTime(writes: readonly Acknowledged[]): { ms: number; gapMs: number }[] {
  const { fromMs, stepMs } = TIMELINE;
  const length = 1 + Math.floor(((writes.at(-1)?.doneMs ?? 0) - fromMs) / stepMs);
  return Array.from({ length }, (_, index) => {
    const ms = fromMs + index * stepMs;
    return { ms, gapMs: ms - (writes.findLast(({ doneMs }) => doneMs <= ms)?.doneMs ?? fromMs) };
  });
}

/** Plots the trial with the median gap. */
function timelineRows({ system, fault, gapsMs, timelines }: Subject): Row[] {
  if (!MAIN_FAULTS.includes(fault)) return [];
  const medianMs = [...gapsMs].sort((a, b) => a - b)[Math.floor(gapsMs.length / 2)] as number;
  return gapOverTime(timelines[gapsMs.indexOf(medianMs)] ?? []).map(({ ms, gapMs }) => {
    const plot = { plot: fault, series: titleOf(system), x: ms };
    const name = `${nameOf(system, fault)}, ${ms} ms`;
    return { name, unit: 'ms', value: gapMs, plot, isOnlyPlotted: true };
  });
}

function timelinePlot(name: Fault, event: string): PlotSpec {
  return {
    name,
    title: `Gap in writes when the ${event}`,
    xLabel: `ms since ${name}`,
    yLabel: 'ms since the last acknowledged write',
    marker: { x: 0, label: event },
    caption: 'The middle trial, or the slower of the middle two. A smaller peak is better.',
  };
}

function goal(fault: Fault, atMost: number): Comparison {
  const [of, to] = [`${nameOf('Conclave', fault)}, median`, `${nameOf('etcd', fault)}, median`];
  return { of, to, atMost, isOptional: true };
}

function notesOf(
  { against, isOverview }: RunContext,
  rows: readonly Pick<Row, 'name'>[],
): string[] {
  const count = (column: string): number => rows.filter(({ name }) => name.endsWith(column)).length;
  const isCut = count(', median') < count(', trials');
  return [
    ...(isOverview && against.includes('etcd')
      ? ["Both systems ran at once. 'bench failover' runs them in turn."]
      : []),
    ...(isCut ? ['Time ran out before every case had a trial. Raise --duration.'] : []),
  ];
}

export const failover: Benchmark = {
  name: 'failover',
  description: 'longest gap in acknowledged writes when the leader fails, compared with etcd',
  options: [
    durationOption(120, 24),
    {
      name: 'trials',
      unit: 'trials',
      value: 50,
      range: [1, 10_000],
      description: 'trials per case',
    },
    { name: 'nodes', unit: 'nodes', value: 3, range: [3, 9], description: 'replicas' },
    ...TIMEOUT_OPTIONS.map((it) => ({ ...it, range: [50, 60_000] as const })),
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  seconds: secondsOf,
  plots: [timelinePlot('SIGKILL', 'leader is killed'), timelinePlot('SIGSTOP', 'leader freezes')],
  comparisons: [goal('SIGKILL', 1 / 20), goal('SIGTERM', 1), goal('SIGSTOP', 0.6)],
  validate({ option }) {
    const [from, to] = [option('from'), option('to')];
    if (to === 2 * from && Number.isInteger(from)) return;
    throw usage(
      'in failover, --timeout must run from a whole number of ms to twice that, ' +
        'such as 200-400, because servers accept only such ranges',
    );
  },
  title({ option }) {
    const timeouts = `timeouts of ${option('from')}–${option('to')} ms`;
    const setup = `${option('nodes')} nodes, ${option('from') > 0 ? timeouts : 'default options'}`;
    return `longest gap in a client's writes when the leader fails, ${setup}`;
  },
  notes: notesOf,
  run: (context) => Sandbox.run(context.signal, (sandbox) => measure(sandbox, context)),
};
