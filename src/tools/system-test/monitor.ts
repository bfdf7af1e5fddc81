/** Finds the failures of a test system, and explains each with the steps that led to it. */
import { relative } from 'node:path';
import type { AnyEventObject, AnyMachineSnapshot } from 'xstate';
import type { Observation } from '../../../actors/actor.js';
import type { Address } from '../../../actors/ports.js';
import { firstUserFrame } from '../../runtime/loader/frames.js';
import { ConclaveError, type ErrorCode, messageOf } from '../../runtime/support/errors.js';
import type { SystemDefinition } from '../../services/system/define.js';
import { CREATION } from '../../services/system/instance.js';
import type { Simulation } from '../sim/simulation.js';
import { Checks } from '../system-sim/checks.js';
import { actorOf } from '../system-sim/families.js';
import { SystemRun } from '../system-sim/system-run.js';
import { causeText, stepText } from '../system-sim/words.js';

/** An error lists this many of the last steps. */
const ROWS_MAX = 20;

/** Most rows are never shown, so `text` formats a row only on demand. */
interface Row {
  readonly ms: number;
  readonly name: Address;
  text(): string;
}

/** It is a `SystemRun`, so that the simulator's checks and stubs can run with it. */
export class Monitor extends SystemRun {
  readonly checks: Checks;
  /** The actors and families that are not running. */
  readonly down = new Set<Address>();
  /** The persistent actors and members that have yet to store the steps of their restart. */
  readonly recovering = new Set<Address>();
  /** False until all actors have booted, and after a violation. */
  isChecking = false;
  /** The failures that no call has reported yet, oldest first. */
  readonly #failures: ConclaveError[] = [];
  /** For the failure of a step, the actor or the member that has thrown. */
  readonly #throwers = new WeakMap<ConclaveError, Address>();
  #first: ConclaveError | undefined;
  readonly #rows: Row[] = [];
  #rowCount = 0;
  /** The first states of the persistent members that this turn has created. */
  readonly #created = new Map<Address, AnyMachineSnapshot>();

  constructor(sim: Simulation, system: SystemDefinition) {
    super(sim, system, {});
    this.checks = new Checks(this, (name) => {
      if (this.down.has(actorOf(name))) return true;
      return [...this.recovering].some((it) => it === name || actorOf(it) === name);
    });
  }

  /** The first failure, even if a call has already reported it. */
  get firstFailure(): ConclaveError | undefined {
    return this.#first ?? this.#failures[0];
  }

  /** Returns the first failure since the last call of this method. */
  takeFailure(): ConclaveError | undefined {
    const [failure] = this.#failures.splice(0);
    this.#first ??= failure;
    return failure;
  }

  note(name: Address, text: Row['text']): void {
    this.#rowCount++;
    const row = { ms: Math.floor(this.sim.now / 1000), name, text };
    if (this.#rows.push(row) > ROWS_MAX) this.#rows.shift();
  }

  stepped(name: Address, step: Observation): void {
    this.note(name, () => stepText(step));
    // A persistent member stores its creation together with its first message.
    if (step.event === CREATION && this.system.families?.[actorOf(name)]?.persist) {
      this.#created.set(name, step.after as AnyMachineSnapshot);
      return;
    }
    this.#created.delete(name);
    this.checks.show(name, step.after as AnyMachineSnapshot);
    this.check();
  }

  /** Call this after each write. A member stays in its first state if its first message throws. */
  showCreations(): void {
    for (const [name, snapshot] of this.#created) {
      this.#created.delete(name);
      this.checks.show(name, snapshot);
      this.check();
    }
  }

  check(): void {
    const problem = this.isChecking ? this.checks.problemOf('invariant') : undefined;
    if (problem === undefined) return;
    this.isChecking = false;
    this.fail('APP', `the invariant is violated: ${problem}`);
  }

  /** `event` is undefined if the start of the actor has thrown. */
  threw(name: Address, event: AnyEventObject | undefined, cause: unknown): void {
    this.note(name, () => `${event === undefined ? 'starts' : causeText(event)}: throws`);
    // Some test reporters do not print the stack of a cause.
    const frame = cause instanceof Error ? firstUserFrame(cause.stack ?? '') : undefined;
    const place = frame === undefined ? '' : ` at ${relative('.', frame.path)}:${frame.line}`;
    const problem = `'${name}' threw${place}, and no caller got the error: ${messageOf(cause)}`;
    this.#throwers.set(this.fail('APP', problem, cause), name);
  }

  /**
   * Withdraws the failure for an exception, because a call to `target` rejects with a copy as its
   * cause. Other actors and members may have thrown the same message.
   */
  received(target: Address | undefined, copy: unknown): void {
    if (!(copy instanceof Error)) return;
    const at = this.#failures.findIndex((failure) => {
      const thrower = this.#throwers.get(failure);
      const isOfTarget = thrower !== undefined && (target === undefined || thrower === target);
      return isOfTarget && messageOf(failure.cause) === copy.message;
    });
    if (at >= 0) this.#failures.splice(at, 1);
  }

  /** The stubs report their misuse here. */
  override violate(_: string, problem: string): void {
    this.fail('USAGE', problem);
  }

  fail(code: ErrorCode, problem: string, cause?: unknown): ConclaveError {
    const omitted = this.#rowCount - this.#rows.length;
    const width = String(this.#rows.at(-1)?.ms).length;
    const lines = [
      problem,
      omitted > 0 ? `The last ${ROWS_MAX} of ${this.#rowCount} steps:` : 'The steps:',
      ...this.#rows.map((it) => `  ${String(it.ms).padStart(width)} ms  ${it.name} ${it.text()}`),
    ];
    const options = cause === undefined ? {} : { cause };
    const failure = new ConclaveError(code, lines.join('\n'), options);
    this.#failures.push(failure);
    return failure;
  }
}
