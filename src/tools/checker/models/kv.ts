/**
 * The `kv` model: each key holds a string or is missing. The operations are `get`, `put`, `append`,
 * `delete` and `cas`. `append` creates a missing key. `cas` takes `[old, new]`, where a null `old`
 * matches a missing key; a failed `cas` is ignored. The `register` model is the same without
 * `append` and `delete`.
 */
import type { Model } from '../model.js';
import type { Operation } from '../operation.js';
import { isStringOrNull, refuseOthers } from './validation.js';

export type Value = string | null;

function step(state: Value, { op, value, result }: Operation): readonly [boolean, Value] {
  switch (op) {
    case 'get':
      return [result === null || (result.value ?? null) === state, state];
    case 'put':
      return [true, value as string];
    case 'append':
      return [true, (state ?? '') + (value as string)];
    case 'delete':
      return [true, null];
    case 'cas': {
      const [old, next] = value as readonly [Value, string];
      return [old === state, next];
    }
    default:
      return [false, state];
  }
}

function refuseValue({ op, value, result }: Operation): string | undefined {
  if (op === 'get') {
    if (result === null || !result.ok || isStringOrNull(result.value)) return undefined;
    return 'a get that succeeded needs "result.value", a string or null';
  }
  if (op === 'cas') {
    const isPair = Array.isArray(value) && value.length === 2 && typeof value[1] === 'string';
    return isPair && isStringOrNull(value[0]) ? undefined : '"value" of cas must be ["old", "new"]';
  }
  if (op === 'delete' || typeof value === 'string') return undefined;
  return `"value" of ${op} must be a string`;
}

function valueModel(name: string, operations: readonly string[]): Model<Value> {
  const refuse = refuseOthers(name, operations);
  return {
    name,
    init: () => null,
    step,
    key: (state) => (state === null ? '-' : `=${state}`),
    isReadOnly: ({ op }) => op === 'get',
    refuse: (operation) => refuse(operation) ?? refuseValue(operation),
    describe: (state) => (state === null ? 'missing' : JSON.stringify(state)),
    search: 'values',
  };
}

export const kv = valueModel('kv', ['get', 'put', 'append', 'delete', 'cas']);
export const register = valueModel('register', ['get', 'put', 'cas']);
