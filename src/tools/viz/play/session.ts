/**
 * A sequence of steps, and the run at one position in it. To step back or undo a failed step, the
 * session loads the machine again and replays. That also restores values that the machine mutates.
 */
import type { AnyStateMachine } from 'xstate';
import type { Overrides } from './assumptions.js';
import { stepText } from './offers.js';
import { repeatably } from './repeatably.js';
import { Run, type Start, type Step } from './run.js';
import { sampleInput } from './samples.js';
import { errorText, valueText } from './value-text.js';

/** The contents of a link. */
export interface Sequence extends Start {
  readonly steps: readonly Step[];
  /** The number of steps to apply. The others can be redone. */
  readonly position: number;
}

/** The record of the start or of one step. It has text, because later steps may mutate values. */
export interface StepRecord {
  readonly text: string;
  readonly effects: readonly string[];
  /** The errors of the user's code that the step has ignored. */
  readonly warnings: readonly string[];
  /** True if the real machine would not have taken this step in this way. */
  readonly isAssumed: boolean;
  /** The fields of each actor's context after the step, by the actor's address. */
  readonly contexts: ReadonlyMap<string, ReadonlyMap<string, string>>;
}

export type LoadMachine = () => Promise<AnyStateMachine>;

export class Session {
  readonly run: Run;
  readonly records: StepRecord[] = [];
  sequence: Sequence;
  /** Says why the start or the next step has failed. */
  problem: string | undefined;
  readonly #load: LoadMachine;

  private constructor(load: LoadMachine, run: Run, sequence: Sequence) {
    this.#load = load;
    this.run = run;
    this.sequence = sequence;
    this.#record('start');
    const { status, error } = run.snapshot;
    if (status === 'error') this.problem = `The machine did not start: ${errorText(error)}`;
  }

  /** Starts without input, or with a suggested input if the machine needs one. */
  static async start(load: LoadMachine, time: number): Promise<Session> {
    const session = await Session.replay(load, { time, steps: [], position: 0 });
    if (session.problem === undefined && session.run.warnings.size === 0) return session;
    const input = sampleInput(session.run.snapshot.machine);
    const second = await session.with({ input });
    const isUseful = Object.keys(input).length > 0 || second.run.warnings.size === 0;
    return isUseful ? second : session;
  }

  /** Stops before the first step that fails, for example because the machine has changed. */
  static async replay(load: LoadMachine, sequence: Sequence): Promise<Session> {
    const machine = await repeatably(sequence.time - 1, load);
    const session = new Session(load, new Run(machine, sequence), sequence);
    if (session.problem !== undefined) return session;
    for (const [position, step] of sequence.steps.slice(0, sequence.position).entries()) {
      const failure = session.#apply(step);
      if (failure === undefined) continue;
      const before = await session.with({ position });
      before.problem ??= `The replay stopped before step ${position + 1}. ${failure}`;
      return before;
    }
    return session;
  }

  with(changes: Partial<Sequence>): Promise<Session> {
    return Session.replay(this.#load, { ...this.sequence, ...changes });
  }

  /** Returns the session after the step. If the step fails, the result has the earlier state. */
  async take(step: Step): Promise<Session> {
    const { steps, position, guards } = this.sequence;
    if (step.type === 'guard' && this.records.length === 1) {
      return await this.with({ guards: { ...guards, [step.name]: step.value } });
    }
    this.problem = this.#apply(step);
    if (this.problem !== undefined) {
      return Object.assign(await this.with({}), {
        problem: `The step was undone. ${this.problem}`,
      });
    }
    const taken = [...steps.slice(0, position), step];
    this.sequence = { ...this.sequence, steps: taken, position: taken.length };
    return this;
  }

  /** Repeats the last step, or the start, with other overrides. */
  redo(change: (old: Overrides) => Overrides): Promise<Session> {
    const steps = this.sequence.steps.slice(0, this.sequence.position);
    const last = steps.pop();
    if (last === undefined) return this.with({ ...change(this.sequence), steps });
    return this.with({ steps: [...steps, { ...last, ...change(last) }] });
  }

  /** Returns a description of the failure, if the step fails. */
  #apply(step: Step): string | undefined {
    let text = 'An unknown step';
    try {
      text = stepText(this.run, step);
      this.run.apply(step);
      this.#record(text);
      return undefined;
    } catch (error) {
      const reason = step?.type === 'reject' ? 'would stop the machine with an error' : 'failed';
      return `${text} ${reason}: ${errorText(error)}`;
    }
  }

  #record(text: string): void {
    const contexts = this.run.actors.map(({ address, ref }) => {
      const fields = Object.entries(ref.getSnapshot().context ?? {});
      return [address, new Map(fields.map(([key, value]) => [key, valueText(value)]))] as const;
    });
    const { effects, isAssumed } = this.run;
    const warnings = [...this.run.warnings];
    this.records.push({ text, effects, warnings, isAssumed, contexts: new Map(contexts) });
  }
}

/** Uses base64url, because chat programs cut links at punctuation. */
export function encodeSequence(sequence: Sequence): string {
  const bytes = new TextEncoder().encode(JSON.stringify(sequence));
  return bytes.toBase64({ alphabet: 'base64url', omitPadding: true });
}

/** Returns undefined for a corrupt link. The replay checks the steps. */
export function decodeSequence(text: string): Sequence | undefined {
  try {
    const bytes = Uint8Array.fromBase64(text, { alphabet: 'base64url' });
    const sequence: Sequence = JSON.parse(new TextDecoder().decode(bytes));
    const { time, steps, position } = sequence;
    const isInRange = time > 0 && position >= 0 && position <= steps.length;
    return Array.isArray(steps) && [time, position].every(Number.isSafeInteger) && isInRange
      ? sequence
      : undefined;
  } catch {
    return undefined;
  }
}
