/**
 * The `versioned-kv` model: a value with a version that increases by 1 with each write. `put-if`
 * writes only if the key has the expected version, where 0 means missing. A new key may start at
 * any version above 0, because a store continues above the versions of the keys that it has
 * deleted.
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
  /** 0 if the key is missing, or `UNKNOWN`. */
  readonly version: number;
}

/**
 * The version of a new key, if the result of its creation has none. It matches every version until
 * the next write, because a read must not change the model's state.
 */
const UNKNOWN = -1;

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

/** Whether the key can have the version that an operation has seen, if it has seen one. */
function canHave(actual: number, seen: number | null | undefined): boolean {
  return typeof seen !== 'number' || seen === actual || (actual === UNKNOWN && seen > 0);
}

function putIf(state: Versioned, operation: Operation): readonly [boolean, Versioned] {
  const { result } = operation;
  const expected = operation.version ?? 0;
  const isKept = result !== null && !result.ok && result.error !== 'maybe';
  if (isKept) {
    const isMissing = state.version === 0;
    const fits = result.error === 'nokey' ? isMissing : !isMissing;
    const reported = reportedVersion(operation);
    const isRight = canHave(state.version, reported) && (reported ?? state.version) !== expected;
    return [fits && isRight, state];
  }
  const next = expected === 0 ? UNKNOWN : expected + 1;
  const answered = result?.ok ? result.version : undefined;
  const isRight = canHave(state.version, expected) && canHave(next, answered);
  return [isRight, { value: operation.value as string, version: answered ?? next }];
}

function step(state: Versioned, operation: Operation): readonly [boolean, Versioned] {
  if (operation.op === 'put-if') return putIf(state, operation);
  const { result } = operation;
  if (result === null) return [true, state];
  return [(result.value ?? null) === state.value && canHave(state.version, result.version), state];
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
  describe: ({ value, version }) => {
    if (version === 0) return 'missing';
    return `${JSON.stringify(value)}, version ${version === UNKNOWN ? 'unknown' : version}`;
  },
};
