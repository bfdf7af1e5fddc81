/** The orders in which `bench failover` gives its subjects their trials, within a time budget. */
import { setTimeout as sleep } from 'node:timers/promises';
import type { RunContext } from '../framework/benchmark.js';
import type { Budget } from '../framework/budget.js';
import { TRIALS_MIN } from '../framework/verdict.js';
import type { Deployment } from '../systems/deployments.js';
import type { Sandbox } from '../systems/sandbox.js';
import { CASES, type FailoverCase } from './failover-cases.js';
import { type Recover, runTrial, type Subject } from './failover-trial.js';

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
}

export type Schedule = (subjects: readonly Subject[], run: ScheduleRun) => Promise<void>;

function report({ system, case: { name }, gapsMs }: Subject, context: RunContext): void {
  context.progress(`${system}, ${name}, trial ${gapsMs.length + 1}`);
}

/** The subjects take turns, one trial at a time. */
export const inTurn: Schedule = async (subjects, { budget, context }) => {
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
};

/**
 * Like `inTurn`, but gives each case of the overview its share of the time. The freezes come first,
 * because a restart causes delays that followers learn. For the same reason, the systems recover
 * one at a time.
 */
export const caseByCase: Schedule = async (subjects, { budget, context }) => {
  const cases = [...new Set(subjects.map((it) => it.case))].reverse();
  const recoveries = new Map<Deployment, Recover>();
  const fail = async (subject: Subject): Promise<void> => {
    report(subject, context);
    recoveries.set(subject.deployment, await runTrial(subject, context));
  };
  // The default etcd waits for a timer of a second, so it need not wait for the others' recovery.
  const isEarly = ({ system }: Subject): boolean => system === 'etcd' && !context.option('from');
  // A kill needs a restart, so its rounds are longer.
  for (const [each, ms] of budget.divide(cases, (it) => (it === CASES.killed ? 5 : 4))) {
    const endMs = performance.now() + ms;
    const rivals = subjects.filter((it) => it.case === each).reverse();
    const trials = (): number => Math.min(...rivals.map((it) => it.gapsMs.length));
    let roundMs = 0;
    while (trials() < context.option('trials')) {
      const startMs = performance.now();
      // A case may exceed its share to reach a verdict, but leaves a round for the next case.
      const spareMs = budget.remainingMs - (each === cases.at(-1) ? 0 : roundMs);
      if (trials() > 0 && roundMs > (trials() < TRIALS_MIN ? spareMs : endMs - startMs)) break;
      const recover = async (subjects: readonly Subject[]): Promise<void> => {
        for (const { deployment } of subjects) await recoveries.get(deployment)?.();
      };
      const [early, others] = [rivals.filter(isEarly), rivals.filter((it) => !isEarly(it))];
      await recover(early);
      await Promise.all([...early.map(fail), recover(others)]);
      // A restart can be slow, and the overview discards a benchmark that overruns its time.
      if (each === cases.at(-1) && trials() > 0 && budget.remainingMs === 0) return;
      for (const subject of others) await fail(subject);
      roundMs = performance.now() - startMs;
    }
  }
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

/** A hiccup includes a long idle time, which all subjects of a round spend together. */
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
