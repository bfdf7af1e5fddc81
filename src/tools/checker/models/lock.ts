/**
 * The `lock` model: a lock is free or held by one client. `acquire` requires a free lock and
 * returns a fencing token greater than all earlier ones. `release` requires that the client holds
 * the lock with that token. Tokens are optional; without them, only mutual exclusion is checked.
 */
import type { Model } from '../model.js';
import type { Operation } from '../operation.js';
import { refuseOthers } from './validation.js';

export interface Lock {
  /** The client that holds the lock, or undefined if it is free. */
  readonly holder: string | undefined;
  /** The holder's token, or undefined if the result of its `acquire` is unknown. */
  readonly token: number | undefined;
  /** The highest token returned so far. */
  readonly highest: number;
}

/** An `acquire` normally has its token in `result.version`, but `version` is accepted too. */
const tokenOf = ({ op, version, result }: Operation): number | undefined =>
  (op === 'acquire' ? (result?.version ?? version) : version) ?? undefined;

function step(state: Lock, operation: Operation): readonly [boolean, Lock] {
  const token = tokenOf(operation);
  if (operation.op === 'acquire') {
    const isFree = state.holder === undefined;
    if (!isFree || (token !== undefined && token <= state.highest)) return [false, state];
    return [true, { holder: operation.client, token, highest: token ?? state.highest }];
  }
  // Check both the token in the request and the token that the result reports.
  const tokens = [token, operation.result?.version ?? undefined];
  const isOurs = tokens.every(
    (it) => it === undefined || state.token === undefined || it === state.token,
  );
  const fits = operation.op === 'release' && state.holder === operation.client && isOurs;
  return [fits, { ...state, holder: undefined, token: undefined }];
}

export const lock: Model<Lock> = {
  name: 'lock',
  init: () => ({ holder: undefined, token: undefined, highest: Number.NEGATIVE_INFINITY }),
  step,
  key: ({ holder, token, highest }) => JSON.stringify([holder, token, highest]),
  refuse: refuseOthers('lock', ['acquire', 'release']),
  describe: ({ holder, token }) => {
    if (holder === undefined) return 'free';
    return token === undefined ? `held by ${holder}` : `held by ${holder}, token ${token}`;
  },
};
