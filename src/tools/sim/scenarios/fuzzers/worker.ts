/**
 * Fuzzes a MapReduce worker by playing its coordinator and its attempts. The real host drops most
 * late events, but this fuzzer delivers them all. It uses the `mapreduce` scenario's checker.
 */
import type { SnapshotFrom } from 'xstate';
import type { MrWorkerEffect } from '../../../../../machines/mapreduce/effects.js';
import {
  type MrWorkerEvent,
  mrWorkerMachine,
} from '../../../../../machines/mapreduce/mr-worker.js';
import { createStepper } from '../../../../../machines/step.js';
import { Broken, type Fuzzer, type Ground, type Move, SECOND } from '../fuzzer.js';
import { checkWorker } from '../mapreduce-checks.js';
import { WorkerChecker } from '../mapreduce-steps/worker.js';

type State = SnapshotFrom<typeof mrWorkerMachine>;
type Call = Extract<MrWorkerEffect, { type: 'call' }>;

const TIMINGS = { parkMicros: 4 * SECOND, callTimeoutMicros: 2 * SECOND, beatMicros: SECOND };

export class WorkerFuzzer implements Fuzzer {
  readonly #ground: Ground;
  readonly #stepper = createStepper(mrWorkerMachine);
  readonly #judge = new WorkerChecker();
  readonly #timers = new Set<string>();
  /** All that it has made, and the one that has not ended. */
  readonly #calls: Call[] = [];
  #out: Call | undefined;
  #state: State;
  /** The coordinator is away for so many calls. */
  #silences = 0;
  #attempts = 0;

  readonly moves: readonly Move[] = [
    [10, () => this.#end()],
    [6, () => this.#repeat()],
    [1, () => this.#answerLate()],
    [10, () => this.#fire()],
    [2, () => this.#run()],
  ];

  constructor(ground: Ground) {
    this.#ground = ground;
    const [state, effects] = this.#stepper.initial({
      worker: 'w',
      incarnation: 1,
      coordinator: 'c',
    });
    this.#state = state;
    this.#perform({ type: 'boot' }, effects);
  }

  /** A machine does not look into jobs, tasks and results: the drill leaves them out. */
  #step(event: { readonly type: string } & Record<string, unknown>): void {
    if (this.#state.status !== 'active') return;
    const [state, effects] = this.#stepper.step(this.#state, event as MrWorkerEvent);
    this.#state = state;
    this.#perform(event, effects);
  }

  #perform(event: { readonly type: string }, effects: readonly MrWorkerEffect[]): void {
    const after = this.#state;
    const wrong =
      checkWorker(after) ?? this.#judge.judge({ now: 0, before: after, event, after, effects });
    if (wrong !== undefined) throw new Broken(wrong);
    for (const it of effects) {
      if (it.type === 'setTimer') this.#timers.add(it.timer);
      if (it.type === 'cancelTimer') this.#timers.delete(it.timer);
      if (it.type !== 'call') continue;
      this.#calls.push(it);
      this.#out = it;
    }
  }

  #fire(): void {
    const [timer] = this.#timers;
    if (timer !== undefined && this.#timers.delete(timer)) this.#step({ type: `${timer}Due` });
  }

  #end(): void {
    const out = this.#out;
    this.#out = undefined;
    if (out === undefined) return;
    if (this.#silences === 0 && this.#ground.oneIn(8))
      this.#silences = this.#ground.oneOf(1, 9, 10);
    if (this.#silences === 0) this.#answer(out);
    else {
      this.#silences--;
      this.#step({ type: 'callUnanswered', correlation: out.correlation });
    }
  }

  /** The answer comes after all, before the call is repeated. */
  #answerLate(): void {
    if (this.#timers.has('retry')) this.#answer(this.#calls.at(-1) as Call);
  }

  /** News of an earlier call. */
  #repeat(): void {
    const old = this.#calls.at(-2 - this.#ground.random.below(this.#ground.oneOf(2, 20)));
    if (old === undefined) return;
    const isOver = subjectOf(old) !== subjectOf(this.#calls.at(-1));
    if (isOver && this.#ground.oneIn(2)) this.#answer(old);
    else this.#step({ type: 'callUnanswered', correlation: old.correlation });
  }

  #answer({ call }: Call): void {
    const ground = this.#ground;
    if (call.kind === 'nextTask') {
      const type = ground.oneIn(40) ? 'terminateTold' : ground.oneOf('taskGiven', 'waitTold');
      const { sequence } = call.body;
      const previous = ground.oneOf('accepted', 'rejected', 'none');
      const assignment = { id: `m0.${++this.#attempts}` };
      this.#step({ type, sequence, previous, assignment, micros: SECOND });
    } else if (call.kind === 'taskProgress') {
      const type = ground.oneOf('attemptContinued', 'attemptCancelled');
      this.#step({ type, attempt: call.body.attempt });
    } else this.#step({ type: 'configReceived', result: { spec: {}, timings: TIMINGS } });
  }

  /** News of the attempt that runs, or of one before it. */
  #run(): void {
    const ground = this.#ground;
    const type = ground.oneOf('attemptProgress', 'attemptFinished', 'attemptFailed');
    const own = this.#state.context.assignment?.id;
    const attempt = own === undefined || ground.oneIn(3) ? 'm0.0' : own;
    if (attempt !== own)
      this.#step({ type: ground.oneOf('attemptContinued', 'attemptCancelled'), attempt });
    this.#step({ type, attempt, progress: { records: ground.random.below(9) } });
  }
}

/** What a call is about; its repetitions are about the same. */
function subjectOf(of: Call | undefined): unknown {
  if (of?.call.kind === 'nextTask') return of.call.body.sequence;
  return of?.call.kind === 'taskProgress' ? of.call.body.attempt : null;
}
