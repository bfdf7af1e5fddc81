/**
 * The `versioned-kv` model: a value with a version that starts at 1 and increases by 1 with each
 * write. `put-if` writes only if the key has the expected version, where 0 means missing.
 *
 * Two errors of `put-if` reveal the state and are checked too. `version` means that the key existed
 * with a different version, which the result may include. `nokey` means that the key was missing
 * and the expected version was not 0.
 */
import type { Model } from '../model.js';
import { type Operation, type Outcome, outcomeOf } from '../operation.js';
import { isStringOrNull, refuseOthers } from './validation.js';

export interface Versioned {
  readonly value: string | null;
  /** 0 if the key is missing. */
  readonly version: number;
}

/** True for a `put-if` that failed with `version` or `nokey`, and so observed the state. */
function isClaim({ op, result }: Operation): boolean {
  const isRefused = op === 'put-if' && result?.ok === false;
  return isRefused && (result.error === 'version' || result.error === 'nokey');
}

/** Returns the key's actual version, if a `version` error reports it. */
function reportedVersion({ result }: Operation): number | undefined {
  const isTold = result?.ok === false && result.error === 'version';
  return isTold ? (result.version ?? undefined) : undefined;
}

function outcome(operation: Operation): Outcome {
  return isClaim(operation) ? 'happened' : outcomeOf(operation);
}

function putIf(state: Versioned, operation: Operation): readonly [boolean, Versioned] {
  const { result } = operation;
  const expected = operation.version ?? 0;
  const isKept = result !== null && !result.ok && result.error !== 'maybe';
  if (isKept) {
    const isMissing = state.version === 0;
    const fits = result.error === 'nokey' ? isMissing : !isMissing;
    const isRight = (reportedVersion(operation) ?? state.version) === state.version;
    return [fits && isRight && state.version !== expected, state];
  }
  const version = expected + 1;
  const isAnswered = (result?.ok ?? false) && typeof result?.version === 'number';
  const isRight = !isAnswered || result?.version === version;
  return [state.version === expected && isRight, { value: operation.value as string, version }];
}

function step(state: Versioned, operation: Operation): readonly [boolean, Versioned] {
  if (operation.op === 'put-if') return putIf(state, operation);
  const { result } = operation;
  if (result === null) return [true, state];
  const isRightVersion = typeof result.version !== 'number' || result.version === state.version;
  return [(result.value ?? null) === state.value && isRightVersion, state];
}

/**
 * Versions never decrease, so an operation that saw a version must have run while the key had that
 * version.
 */
function pinnedTo(operation: Operation): number | undefined {
  const { op, version, result } = operation;
  if (op === 'get') return result?.version ?? undefined;
  return result?.ok === true ? (version ?? undefined) : reportedVersion(operation);
}

const refuse = refuseOthers('versioned-kv', ['get', 'put-if']);

function refuseOperation(operation: Operation): string | undefined {
  const { op, value, version, result } = operation;
  const refusal = refuse(operation);
  if (refusal !== undefined) return refusal;
  if (op === 'get') {
    if (result === null || !result.ok || isStringOrNull(result.value)) return undefined;
    return 'a get that succeeded needs "result.value", a string or null';
  }
  if (typeof value !== 'string') return '"value" of put-if must be a string';
  if (typeof version === 'number' && version >= 0) return undefined;
  return '"version" of put-if must be the expected version, 0 for a missing key';
}

export const versionedKv: Model<Versioned> = {
  name: 'versioned-kv',
  init: () => ({ value: null, version: 0 }),
  step,
  key: ({ value, version }) => `${version}=${value}`,
  outcome,
  isReadOnly: (operation) => operation.op === 'get' || isClaim(operation),
  phase: ({ version }) => version,
  pinnedTo,
  refuse: refuseOperation,
  describe: ({ value, version }) =>
    version === 0 ? 'missing' : `${JSON.stringify(value)}, version ${version}`,
};
