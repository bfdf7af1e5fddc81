/**
 * Tells apart the invokes that have no `id`. XState identifies them by position. If they name the
 * same logic, or one function has made their logic, only their inputs and transitions can show that
 * a deploy has reordered them.
 */
import { createHash } from 'node:crypto';
import type { AnyActorLogic, AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { nodesOf } from '../../../runtime/xstate/internals.js';
import { isPlain } from '../record/constants.js';
import { warnOnce } from '../record/values.js';
import { digestOf } from './adapter.js';

interface InvokeConfig {
  readonly id?: string | undefined;
  readonly src: unknown;
  readonly input?: unknown;
}

/** Data below this depth is not compared, which also ends cycles. */
const DEPTH_MAX = 6;

/** The hashes of an invoke's input, and of its whole configuration except the logic. */
type UsageDigests = readonly [input: number, config: number];

const digests = new WeakMap<InvokeConfig, UsageDigests>();

export function usageDigestsOf(config: InvokeConfig): UsageDigests {
  return getOrAdd(digests, config, () => {
    return [hashOf(config.input), hashOf({ ...config, src: undefined })] as const;
  });
}

function hashOf(value: unknown): number {
  const text = JSON.stringify(describeConfig(value, 0));
  return createHash('sha256').update(text).digest().readUInt32LE();
}

function describeConfig(value: unknown, depth: number): unknown {
  if (Object(value) !== value || value instanceof URL) return String(value);
  const isData = Array.isArray(value) || typeof value === 'function' || isPlain(value as object);
  if (!isData || depth === DEPTH_MAX) return typeof value;
  // A built-in action is a function that holds its arguments in fields.
  const fields = Object.entries(value as object).filter(([key]) => !/resolve|execute/i.test(key));
  if (typeof value === 'function' && fields.length === 0) return String(value);
  return fields.map(([key, it]) => [key, describeConfig(it, depth + 1)]);
}

/** Warns if no process could detect that two invokes of a state have been swapped. */
export function checkUnnamedInvokes(machine: AnyStateMachine): void {
  for (const { id, config } of nodesOf(machine).values()) {
    const seen = new Map<string, InvokeConfig>();
    for (const invoke of [config.invoke ?? []].flat()) {
      if (invoke.id !== undefined || typeof invoke.src === 'string') continue;
      const digest = `${digestOf(invoke.src as AnyActorLogic)} ${usageDigestsOf(invoke)}`;
      const twin = getOrAdd(seen, digest, () => invoke);
      if (twin.src === invoke.src) continue;
      warnOnce(
        `the state '${id}' has invokes that cannot be told apart, so a deploy must keep their ` +
          "order; give each invoke an 'id'. To keep stored instances, use their present ids: " +
          `'0.${id}', '1.${id}' and so on`,
        'CONCLAVE_UNNAMED_INVOKES',
      );
    }
  }
}
