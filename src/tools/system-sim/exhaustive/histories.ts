/** Numbers the histories of `linearizable`, and checks each one once. History 0 is empty. */

import { copyData } from '../../../../actors/copy-data.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { CallHistory, type HistoryState } from '../call-history.js';
import type { Attempt } from './attempt.js';
import { FAILED } from './check-results.js';
import { Interned } from './fingerprint.js';
import type { Outcome } from './local-steps.js';

interface History {
  readonly id: number;
  /** Undefined for the empty history. */
  readonly state: HistoryState | undefined;
  readonly isValid: boolean;
  /** The known next histories, by the step that leads to each. */
  readonly next: Map<Outcome, number>;
}

export class Histories {
  /** Whether any call has returned a result that the model can be held to. */
  hasResult = false;
  readonly #attempt: Attempt;
  readonly #all = new Interned<History>();

  constructor(attempt: Attempt) {
    this.#attempt = attempt;
    this.#all.of('', (id) => ({ id, state: undefined, isValid: true, next: new Map() }));
  }

  /** Returns the history after a step, or `FAILED`. A fresh start abandons an open call. */
  after(id: number, actor: number, outcome: Outcome, { isFresh }: { isFresh: boolean }): number {
    const { system, names } = this.#attempt;
    const model = system.linearizable;
    if (model === undefined || (outcome.calls.length === 0 && !isFresh)) return id;
    const { state, next } = this.#all.all[id] as History;
    return getOrAdd(next, outcome, () => {
      const history = new CallHistory(model, copyData(state));
      const client = names[actor] as string;
      if (isFresh) history.abandon(client);
      const isMalformed = (event: Outcome['calls'][number]): boolean => {
        return typeof history.add(client, event) === 'string';
      };
      if (!this.#holds(() => !outcome.calls.some(isMalformed))) return FAILED;
      const result = this.#intern(history);
      return result.isValid ? result.id : FAILED;
    });
  }

  /** The order of the calls in the list means nothing, because their logical times order them. */
  #intern(history: CallHistory): History {
    const { state } = history;
    const clients = [...new Set(state.calls.map(({ client }) => client))].sort();
    const calls = clients.map((client) => {
      const own = state.calls.filter((call) => call.client === client);
      return [state.open.has(client), own.map(({ index: _, ...call }) => call)];
    });
    const key = this.#attempt.keyOf([calls, state.time, state.hasReturn], 'a call');
    return this.#all.of(key, (id) => {
      this.#attempt.hold(key);
      this.#attempt.budget.spend('call', state.calls.length);
      const isValid = this.#holds(() => history.check().verdict === 'linearizable');
      this.hasResult ||= this.#holds(() =>
        state.calls.some((it) => it.result && history.isConclusive(it)),
      );
      return { id, state, isValid, next: new Map() };
    });
  }

  /** The model may be the user's own code. If it throws, the replay reports the exception. */
  #holds(test: () => boolean): boolean {
    try {
      return this.#attempt.check("the model of 'linearizable'", test);
    } catch {
      return false;
    }
  }
}
