/** The drivers on this process's threads, as the relay uses them. */
import type { Address } from '../../../../../actors/ports.js';
import { describeFailure } from '../../../../runtime/host/failure.js';
import { ConclaveError } from '../../../../runtime/support/errors.js';
import type { Asker } from '../../application/snapshot-reader.js';
import type { SystemDefinition } from '../../define.js';
import { ownerOf } from '../../messaging/addresses.js';
import { CALLER_CELLS } from '../../messaging/caller-table.js';
import { refusalOf } from '../../messaging/messages.js';
import type { OpenSystem } from '../../open-threads.js';
import type { Question } from '../../threads/feed.js';
import type { Cancel } from '../table/client.js';
import type { Carried, Command, HealthReport } from './messages.js';
import { outlineOf } from './outline.js';
import type { Relay, RelayTarget } from './relay.js';

export class ThreadTarget implements RelayTarget {
  readonly callerCells: Float64Array;
  readonly #opened: OpenSystem;
  readonly #definition: SystemDefinition;
  readonly #relay: () => Relay | undefined;
  #outline: string | undefined;

  constructor(opened: OpenSystem, definition: SystemDefinition, relay: () => Relay | undefined) {
    const [placement] = opened.placements.values();
    this.callerCells = placement?.input.callers ?? new Float64Array(CALLER_CELLS);
    this.#opened = opened;
    this.#definition = definition;
    this.#relay = relay;
  }

  outline(): string {
    this.#outline ??= outlineOf(this.#definition);
    return this.#outline;
  }

  call({ driver, correlation, payload }: Carried<'call'>, options: { isRepeated: boolean }): void {
    const { endpoint, references } = this.#opened.application;
    const error = this.#unreachable(driver);
    if (error !== undefined) {
      const refusal = refusalOf({ from: driver, correlation }, describeFailure(error));
      const reply = { driver, correlation, payload: refusal.payload as Uint8Array };
      this.#relay()?.reply({ type: 'reply', ...reply });
      return;
    }
    const { repeats } = references.caller;
    if (options.isRepeated) repeats.set(driver, (repeats.get(driver) ?? 0) + 1);
    endpoint.send({ to: driver, kind: 'custom', rpc: 'request', correlation, payload });
  }

  ask(driver: Address, question: Question, asker: Asker): Cancel {
    const { reader } = this.#opened.placements.get(driver) ?? {};
    if (reader !== undefined) return reader.ask(question, asker);
    // Only a newer or an older version has this driver. It has no dead letters that can be handled.
    if (question.type === 'letters') asker.answer({ type: 'letters', letters: [] });
    else if (question.type !== 'watch') asker.fail(this.#unreachable(driver));
    return () => {};
  }

  command({ type, name }: Command, done: (error?: unknown) => void): void {
    this.#opened.application.calls[type](name).then(() => done(), done);
  }

  health(): HealthReport {
    const { actors, families } = this.#opened.application.calls.health();
    const entries = Object.entries({ ...actors, ...families }).map(([name, health]) => {
      return [
        name,
        { ...health, lastError: health.lastError && describeFailure(health.lastError) },
      ];
    });
    return Object.fromEntries(entries);
  }

  #unreachable(driver: Address): Error | undefined {
    const { supervisor, reader } = this.#opened.placements.get(driver) ?? {};
    if (supervisor === undefined) {
      const problem = `the active version of the module has no '${ownerOf(driver)}'`;
      return new ConclaveError('NO_SUCH_ACTOR', `${problem}; finish the deploy first`);
    }
    if (!supervisor.hasGivenUp) return undefined;
    const message = `the actor '${driver}' crashed, and will not restart`;
    return reader?.endReason ?? new ConclaveError('ACTOR_FAILED', message);
  }
}
