/**
 * Tells apart the invokes that have neither an `id` nor named logic. XState identifies them by
 * position. If one function has made their logic, its source text is equal too, and only their
 * inputs and transitions can show that a deploy has reordered them.
 */
import { createHash } from 'node:crypto';
import type { AnyActorLogic, AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { usage } from '../../../runtime/support/errors.js';
import { isPlain } from '../constants.js';
import { nodesOf } from './internals.js';
import { digestOf } from './origins.js';

interface InvokeConfig {
  readonly id?: string | undefined;
  readonly src: unknown;
}

/** Data below this depth is not compared, which also ends cycles. */
const DEPTH_MAX = 6;

const digests = new WeakMap<InvokeConfig, number>();

/** The hash of everything in an invoke's configuration except its logic. */
export function usageDigestOf(config: InvokeConfig): number {
  return getOrAdd(digests, config, () => {
    const text = JSON.stringify(describeConfig({ ...config, src: undefined }, 0));
    return createHash('sha256').update(text).digest().readUInt32LE();
  });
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

/** Throws `USAGE` if no process could detect that two invokes of a state have been swapped. */
export function checkUnnamedInvokes(machine: AnyStateMachine): void {
  for (const { id, config } of nodesOf(machine).values()) {
    const seen = new Map<string, InvokeConfig>();
    for (const invoke of [config.invoke ?? []].flat()) {
      if (invoke.id !== undefined || typeof invoke.src === 'string') continue;
      const digest = `${digestOf(invoke.src as AnyActorLogic)} ${usageDigestOf(invoke)}`;
      const twin = getOrAdd(seen, digest, () => invoke);
      if (twin.src === invoke.src) continue;
      throw usage(
        `the state '${id}' has invokes that cannot be told apart after a deploy, because their ` +
          "logic, inputs and transitions have the same source text; give each invoke an 'id'. " +
          `To keep stored instances, use their present ids: '0.${id}', '1.${id}' and so on`,
      );
    }
  }
}
