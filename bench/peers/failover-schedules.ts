/** The orders in which `bench failover` gives its subjects their trials, within a time budget. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RunContext } from '../framework/benchmark.js';
import type { Budget } from '../framework/budget.js';
import type { Deployment } from '../systems/deployments.js';
import type { Sandbox } from '../systems/sandbox.js';
import { CASES, type FailoverCase } from './failover-cases.js';
import { type Exclusively, runTrial, type Subject } from './failover-trial.js';

/** The cases of the overview. They get a trial even in the shortest run. */
export const MAIN_CASES: readonly FailoverCase[] = [CASES.killed, CASES.frozen];
/** The subjects of a round start this far apart, so that their trials do not overlap. */
const STAGGER_MS = 2500;
/** The approximate length of a round of hiccups. */
export const ROUND_MS = 27_000;

interface ScheduleRun {
  readonly budget: Budget;
  readonly context: RunContext;
  readonly sandbox: Sandbox;
  readonly exclusively?: Exclusively;
}

export type Schedule = (subjects: readonly Subject[], run: ScheduleRun) => Promise<void>;

function report({ system, case: { name }, gapsMs }: Subject, context: RunContext): void {
  context.progress(`${system}, ${name}, trial ${gapsMs.length + 1}`);
}

/** The subjects take turns, one trial at a time. */
export const inTurn: Schedule = async (subjects, { budget, context, exclusively }) => {
  const lastTrialMs = new Map<Subject, number>();
  const lastRecoveryMs = new Map<Subject, number>();
  const finished = new Set<Deployment>();
  const isDue = (subject: Subject, delayMs = 0): boolean => {
    const { deployment, gapsMs } = subject;
    if (finished.has(deployment) || gapsMs.length >= context.option('trials')) return false;
    if (gapsMs.length === 0 && MAIN_CASES.includes(subject.case)) return true;
    return delayMs + (lastTrialMs.get(subject) ?? 0) < budget.remainingMs;
  };
  while (subjects.some((subject) => isDue(subject))) {
    for (const subject of subjects) {
      if (!isDue(subject)) continue;
      report(subject, context);
      const startMs = performance.now();
      const recover = await runTrial(subject, context, exclusively);
      const endMs = performance.now();
      lastTrialMs.set(subject, endMs - startMs);
      // A restart takes longer than a trial, so it is skipped if no trial would fit after it.
      const sharing = subjects.filter(({ deployment }) => deployment === subject.deployment);
      if (sharing.some((it) => isDue(it, lastRecoveryMs.get(subject)))) await recover();
      else finished.add(subject.deployment);
      lastRecoveryMs.set(subject, performance.now() - endMs);
    }
  }
};

/**
 * Much of a trial is warm-up, so the overview saves time by running all systems at once. Only one
 * system at a time has a gap or restarts. Rounds end with the kill, which saves the last restart.
 */
export const allAtOnce: Schedule = async (subjects, run) => {
  let previous: Promise<unknown> = Promise.resolve();
  const exclusively: Exclusively = (step) => {
    const result = previous.then(step);
    previous = result.catch(() => {});
    return result;
  };
  const systems = [...new Set(subjects.map(({ system }) => system))];
  const lanes = systems.map((system) => subjects.filter((it) => it.system === system).reverse());
  await Promise.all(lanes.map((lane) => inTurn(lane, { ...run, exclusively })));
};

/** Each subject runs its trials back to back. Its first freeze only prepares the second one. */
export const backToBack: Schedule = async (subjects, { budget, context }) => {
  for (const [subject, ms] of budget.divide(subjects, () => 1)) {
    const endMs = performance.now() + ms;
    const first = { ...subject, gapsMs: [] };
    while (performance.now() < endMs && subject.gapsMs.length < context.option('trials')) {
      report(subject, context);
      const recover = await runTrial(first.gapsMs.length === 0 ? first : subject, context);
      await recover();
    }
  }
};

/** A hiccup is followed by a long idle time, which all subjects of a round spend together. */
export const inRounds: Schedule = async (subjects, { budget, context, sandbox }) => {
  const afterHiccup = async (subject: Subject, at: number): Promise<void> => {
    await sleep(at * STAGGER_MS, undefined, { signal: context.signal });
    report(subject, context);
    await subject.case.hiccup?.(subject.deployment, sandbox);
    const recover = await runTrial(subject, context);
    await recover();
  };
  for (let round = 0; round < context.option('trials'); round++) {
    if (budget.remainingMs < ROUND_MS) return;
    await Promise.all(subjects.map(afterHiccup));
  }
};
