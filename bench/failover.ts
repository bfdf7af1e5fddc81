/**
 * Measures failover as a client sees it: the longest gap in acknowledged writes after the leader
 * fails. The same trials give the election time, which ends when the winner logs its victory.
 * Conclave has its default options. If etcd is installed, it gets the same faults, once with its
 * defaults and once with a short timeout. Each system's needless elections show the price of its
 * speed.
 */
import { availableParallelism } from 'node:os';
import { SENDS_SIGNALS } from '../src/runtime/platform/system.js';
import { ELECTION_BETWEEN_MS, SILENCE_MICROS } from '../src/store/replicas/options.js';
import type { Benchmark, Comparison, PlotSpec, Row, RunContext } from './framework/benchmark.js';
import { Budget } from './framework/budget.js';
import {
  describeFaults,
  durationOption,
  type LinkFaults,
  SERVER_OPTIONS,
  validateServerOptions,
} from './framework/options.js';
import { summarise } from './framework/statistics.js';
import { CASES, type FailoverCase, stallableIn } from './peers/failover-cases.js';
import {
  backToBack,
  caseByCase,
  inRounds,
  inTurn,
  MAIN_CASES,
  ROUND_MS,
  type Schedule,
} from './peers/failover-schedules.js';
import type { Subject } from './peers/failover-trial.js';
import { FULL_LOAD_CLIENTS, runFullLoad } from './peers/needless-elections.js';
import {
  type Deployment,
  type DeploymentSettings,
  startCluster,
  startControlled,
  startEtcd,
  startStoreCluster,
} from './systems/deployments.js';
import { titleOfPeer } from './systems/installed.js';
import { Sandbox } from './systems/sandbox.js';

type System = Subject['system'];

/** etcd's `--election-timeout`: its default, and the shortest that is in common use. */
const ETCD_MS = { etcd: 1000, 'tuned etcd': 100 } as const;

/** Beyond this one-way latency, the tuned etcd's timeout is under five round trips. */
const TUNED_LATENCY_MS_MAX = 10;

const FULL_LOAD = 'under full load';

/** Cases that share their servers and their schedule. No phase learns from an earlier one. */
interface Phase {
  /** The phase's share of the time budget. */
  readonly weight: number;
  /** The phase is left out if its share is shorter than this. */
  readonly msMin: number;
  run(sandbox: Sandbox, budget: Budget, context: RunContext): Promise<Row[]>;
}

/** `--timeout` gives both systems the same timeout, so there is no tuned etcd then. */
function systemsOf({ against, option }: RunContext): System[] {
  if (!against.includes('etcd')) return ['conclave'];
  const hasTuned = option('from') === 0 && option('latency') <= TUNED_LATENCY_MS_MAX;
  return hasTuned ? ['conclave', 'etcd', 'tuned etcd'] : ['conclave', 'etcd'];
}

function faultsOf({ option }: RunContext): LinkFaults {
  return { lossPercent: 0, latencyMs: option('latency') };
}

const withLatency = (text: string, context: RunContext): string =>
  [text, ...describeFaults(faultsOf(context))].join(', ');

function settingsOf({ option }: RunContext, system: System): DeploymentSettings {
  const electionMs = system === 'tuned etcd' ? ETCD_MS[system] : option('from') || undefined;
  return { replicas: option('nodes'), electionMs, latencyMs: option('latency') };
}

function start(
  system: System,
  sandbox: Sandbox,
  context: RunContext,
  more: Pick<DeploymentSettings, 'logsElections'> = {},
): Promise<Deployment> {
  const settings = { ...settingsOf(context, system), ...more };
  return (system === 'conclave' ? startCluster : startEtcd)(sandbox, settings);
}

/** Starts each system once, and returns a subject for each case on each system. */
async function startAll(cases: readonly FailoverCase[], sandbox: Sandbox, context: RunContext) {
  const logsElections = cases.some(({ timesElection }) => timesElection);
  const started = await Promise.all(
    systemsOf(context).map(async (system) => {
      return { system, deployment: await start(system, sandbox, context, { logsElections }) };
    }),
  );
  return cases.flatMap((it) => started.map((on) => subjectOf(it, on.deployment, on.system)));
}

function subjectOf(it: FailoverCase, deployment: Deployment, system: System = 'conclave'): Subject {
  return { system, case: it, deployment, gapsMs: [], electionsMs: [] };
}

function trialPhase(
  schedule: Schedule,
  startSubjects: (sandbox: Sandbox, context: RunContext) => Promise<Subject[]>,
): Phase['run'] {
  return async (sandbox, budget, context) => {
    const subjects = await startSubjects(sandbox, context);
    await schedule(subjects, { budget, context, sandbox });
    const timed = subjects.filter((subject) => subject.case.timesElection);
    return [
      ...timeRows(subjects.map(gapsOf)),
      ...timeRows(timed.map(electionsOf)),
      ...subjects.flatMap(trialPoints),
    ];
  };
}

/** The cases that this platform can run. Windows can only kill a process. */
const possible = (cases: readonly FailoverCase[]): FailoverCase[] =>
  cases.filter(({ fault }) => SENDS_SIGNALS || fault === 'SIGKILL');

const OVERVIEW: Phase = {
  weight: 1,
  msMin: 0,
  run: trialPhase(caseByCase, (sandbox, context) =>
    startAll(possible(MAIN_CASES), sandbox, context),
  ),
};

const CALM: Phase = {
  weight: 6,
  msMin: 0,
  run: trialPhase(inTurn, async (sandbox, context) => {
    const [single, subjects] = await Promise.all([
      startControlled(sandbox, settingsOf(context, 'conclave'), faultsOf(context)),
      startAll(possible([CASES.killed, CASES.stopped, CASES.frozen]), sandbox, context),
    ]);
    return [subjectOf(CASES.thread, single), ...subjects];
  }),
};

const BUSY: Phase = {
  weight: 5,
  msMin: 15_000,
  run: trialPhase(inTurn, async (sandbox, context) => {
    const subjects = await startAll([CASES.busy, CASES.frozenBusy], sandbox, context);
    for (let core = 0; core < availableParallelism() / 2; core++) {
      sandbox.spawn([process.execPath, '--eval', 'for (;;);']);
    }
    return subjects;
  }),
};

const AFTER_HICCUPS: Phase = {
  weight: 6,
  msMin: ROUND_MS,
  run: trialPhase(inRounds, async (sandbox, context) => {
    const paused = await startAll([CASES.afterPause], sandbox, context);
    // The stall is injected into Node.js, so etcd cannot have it.
    Object.assign(sandbox.environment, stallableIn(sandbox));
    // Its hiccup is the shortest, so it starts first. Otherwise two trials would overlap.
    return [subjectOf(CASES.afterSlowSync, await start('conclave', sandbox, context)), ...paused];
  }),
};

const AFTER_SHORT_FREEZE: Phase = {
  weight: 6,
  msMin: ROUND_MS,
  run: trialPhase(inRounds, (sandbox, context) =>
    startAll([CASES.afterShortFreeze], sandbox, context),
  ),
};

const AGAIN: Phase = {
  weight: 3,
  msMin: 20_000,
  run: trialPhase(backToBack, (sandbox, context) => startAll([CASES.again], sandbox, context)),
};

const OWN_SERVER: Phase = {
  weight: 1,
  msMin: 6000,
  run: trialPhase(inTurn, async (sandbox, context) => {
    const store = await startStoreCluster(sandbox, settingsOf(context, 'conclave'));
    return [subjectOf(CASES.ownServer, store)];
  }),
};

/** Each system runs alone, because the load takes all cores. */
async function loadRows(context: RunContext): Promise<Row[]> {
  const seconds = context.option('load');
  const cell = { case: FULL_LOAD, column: '' };
  const rows: Row[] = [{ name: 'full load', unit: 'seconds', value: seconds, cell, pooled: 'sum' }];
  for (const system of systemsOf(context)) {
    context.progress(`${system}, full load`);
    const { elections, writes } = await Sandbox.run(context.signal, async (sandbox) => {
      return runFullLoad(await start(system, sandbox, context), seconds, context.signal);
    });
    const name = `${system}: full load`;
    const cell = { case: FULL_LOAD, group: titleOf(system), column: '' };
    rows.push(
      { name: `${name}, elections`, unit: 'elections', value: elections, cell, pooled: 'sum' },
      { name: `${name}, writes`, unit: 'writes/s', value: writes / seconds, isDetail: true },
    );
  }
  return rows;
}

function phasesOf({ isOverview, quick }: RunContext): Phase[] {
  if (isOverview) return [OVERVIEW];
  if (quick || !SENDS_SIGNALS) return [CALM];
  return [CALM, BUSY, AFTER_HICCUPS, AFTER_SHORT_FREEZE, AGAIN, OWN_SERVER];
}

/** The load counts toward the time budget, and gets at most a third of it. */
function hasLoad(context: RunContext): boolean {
  const seconds = loadSecondsOf(context);
  return !context.isOverview && seconds > 0 && 3 * seconds <= secondsOf(context);
}

function loadSecondsOf(context: RunContext): number {
  return context.option('load') * systemsOf(context).length;
}

async function measure(context: RunContext): Promise<Row[]> {
  const budget = new Budget(secondsOf(context) - (hasLoad(context) ? loadSecondsOf(context) : 0));
  const phases = phasesOf(context);
  const weights = phases.reduce((sum, { weight }) => sum + weight, 0);
  const fitting = phases.filter((it) => (budget.remainingMs * it.weight) / weights >= it.msMin);
  const rows: Row[] = [];
  for (const [phase, ms] of budget.divide(fitting, ({ weight }) => weight)) {
    context.progress('starting the servers');
    const share = new Budget(ms / 1000);
    rows.push(...(await Sandbox.run(context.signal, (it) => phase.run(it, share, context))));
  }
  return [...rows, ...(hasLoad(context) ? await loadRows(context) : [])];
}

/** An explicit number of trials runs to the end, unless a duration is set too. */
function secondsOf({ option, isSet }: RunContext): number {
  return isSet('trials') && !isSet('duration') ? Infinity : option('duration');
}

function titleOf(system: System): string {
  return system === 'conclave' ? 'Conclave' : system === 'etcd' ? titleOfPeer(system) : system;
}

/** One system's times in one line of the table. */
interface Times extends Pick<FailoverCase, 'name' | 'label'> {
  readonly system: System;
  readonly samples: readonly number[];
}

function gapsOf({ system, case: { name, label }, gapsMs }: Subject): Times {
  return { system, name, label, samples: gapsMs };
}

function electionsOf({ system, case: { name, label }, electionsMs }: Subject): Times {
  return { system, name: `${name} election`, label: `election, ${label}`, samples: electionsMs };
}

function timeRows(all: readonly Times[]): Row[] {
  return all.flatMap((times) =>
    systemRows(
      times,
      all.filter(({ name }) => name === times.name),
    ),
  );
}

/** `line` has the times of all systems in the same case, with Conclave's first. */
function systemRows({ system, name, label, samples }: Times, line: readonly Times[]): Row[] {
  const row = (statistic: string, unit: string, value: number, column = statistic): Row => {
    const cell = { case: label, group: titleOf(system), column };
    return { name: `${system}: ${name}, ${statistic}`, unit, value, cell };
  };
  const isOurs = system === 'conclave';
  // The table has one column of trials, with the smallest sample of any system.
  const fewest = Math.min(...line.map((it) => it.samples.length));
  const column = { case: label, column: 'trials' };
  const trials: Row[] = [
    ...(isOurs ? [{ name: `${name}, trials`, unit: 'trials', value: fewest, cell: column }] : []),
    { ...row('trials', 'trials', samples.length), isDetail: true },
  ];
  if (samples.length === 0) return trials;
  const { median, max } = summarise(samples);
  const oursMs = (line[0] as Times).samples;
  const cell = { case: label, column: system, ratio: 'times' } as const;
  const hasRatio = !isOurs && oursMs.length > 0;
  return [
    ...trials,
    { ...row('median', 'ms', median), samples, pooled: 'median' },
    { ...row('max', 'ms', max, 'worst'), pooled: 'max' },
    ...(hasRatio ? [{ ...row('ratio', '×', median / summarise(oursMs).median), cell }] : []),
  ];
}

function trialPoints(subject: Subject): Row[] {
  if (!MAIN_CASES.includes(subject.case)) return [];
  const event = subject.case === CASES.killed ? 'killed' : 'frozen';
  const series = `${subject.system.replace('conclave', 'Conclave')}, ${event}`;
  return subject.gapsMs.map((x, at) => {
    const plot = { plot: TRIALS_PLOT.name, series, x };
    return { name: `${series}, trial ${at}`, unit: 'ms', value: x, plot, isOnlyPlotted: true };
  });
}

const TRIALS_PLOT: PlotSpec = {
  name: 'trials',
  title: 'Failover, trial by trial',
  kind: 'strips',
  xScale: 'log',
  xLabel: 'ms without an acknowledged write',
  yLabel: '',
  caption: 'Each dot is one failure of the leader. Further left is better.',
};

/** Names each system's election timeouts. */
function timeoutsOf(context: RunContext): string {
  const range = (ms: number): string =>
    `${ms.toLocaleString('en-US')}–${(2 * ms).toLocaleString('en-US')} ms`;
  const fixedMs = context.option('from');
  const parts = systemsOf(context).map((system) => {
    if (system !== 'conclave') return `${system} ${range(fixedMs || ETCD_MS[system])}`;
    const detector = fixedMs > 0 ? '' : `, or a silence of at least ${SILENCE_MICROS / 1000} ms`;
    return `Conclave ${range(fixedMs || ELECTION_BETWEEN_MS[0])}${detector}`;
  });
  return parts.join('; ');
}

function goal(peer: System, { name }: FailoverCase, atMost: number): Comparison {
  const [of, to] = [`conclave: ${name}, median`, `${peer}: ${name}, median`];
  return { of, to, atMost, isOptional: true };
}

function notesOf(context: RunContext, rows: readonly Pick<Row, 'name'>[]): string[] {
  const has = (name: string): boolean => rows.some((row) => row.name === `conclave: ${name}`);
  const isComplete = phasesOf(context).length > 1;
  const isCut = isComplete
    ? Object.values(CASES).some(({ name }) => !has(`${name}, median`))
    : Object.values(CASES).some(({ name }) => has(`${name}, trials`) && !has(`${name}, median`));
  const isShared = context.isOverview && systemsOf(context).length > 1;
  return [
    `Election timeouts: ${timeoutsOf(context)}.`,
    'The election rows have the same trials, from the signal until the winner logs its victory.',
    ...(has('full load, elections')
      ? [`Full load is ${FULL_LOAD_CLIENTS} clients that write. No server fails during it.`]
      : []),
    ...(isShared ? ["The systems took turns. 'bench failover' has more cases."] : []),
    ...(isCut ? ['Time ran out before every case had a trial. Raise --duration.'] : []),
  ];
}

export const failover: Benchmark = {
  name: 'failover',
  description: 'longest gap in acknowledged writes when the leader fails, compared with etcd',
  options: [
    durationOption(420, 24),
    {
      name: 'trials',
      unit: 'trials',
      value: 50,
      range: [1, 10_000],
      description: 'trials per case; if set, there is no default duration',
    },
    {
      name: 'load',
      unit: 's',
      value: 20,
      quick: 0,
      range: [0, 86_400],
      description: 'full load on each system, to count its needless elections',
    },
    { name: 'nodes', unit: 'nodes', value: 3, range: [3, 9], description: 'replicas' },
    ...SERVER_OPTIONS,
  ],
  runs: { full: 1, quick: 1 },
  warmUp: false,
  seconds: secondsOf,
  rivalries: [
    {
      ours: 'Conclave',
      rivals: ['etcd', 'tuned etcd'],
      better: { ms: 'lower', elections: 'lower' },
    },
  ],
  plots: [TRIALS_PLOT],
  comparisons: [
    goal('etcd', CASES.killed, 1 / 20),
    goal('etcd', CASES.stopped, 1),
    goal('etcd', CASES.frozen, 0.6),
    ...[CASES.killed, CASES.busy, CASES.frozen, CASES.afterPause].map((it) =>
      goal('tuned etcd', it, 1),
    ),
  ],
  configuration: (context) => ({
    servers: withLatency(`${context.option('nodes')} processes`, context),
    timeouts: timeoutsOf(context),
  }),
  validate: (context) => validateServerOptions('failover', context),
  title(context) {
    const event = `the leader of ${context.option('nodes')} nodes fails`;
    return withLatency(`longest gap in a client's writes when ${event}`, context);
  },
  notes: notesOf,
  run: measure,
};
