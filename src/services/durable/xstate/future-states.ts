/** Finds the states that an actor may enter without a call or a message. It runs no user code. */
import type { AnyMachineSnapshot, AnyStateNode, StateValue } from 'xstate';
import { isMachine, machineSnapshotOf } from '../../../runtime/xstate/internals.js';
import type { Actor } from './adapter.js';
import { handles } from './later-deploys.js';
import type { Timer } from './timers.js';

/**
 * Follows the transitions of timers, of finished actors and states, and `always`, whatever their
 * guards and deadlines. Returns one snapshot for each target, with the present context.
 */
export function futureStatesOf(
  actor: Actor,
  timers: readonly Timer[],
): readonly AnyMachineSnapshot[] {
  if (!isMachine(actor.logic)) return [];
  const delayed = timers.filter(({ target }) => target === actor);
  const isAutomatic = (descriptor: string): boolean =>
    descriptor.startsWith('xstate.') ||
    delayed.some(({ event }) => handles(descriptor, event.type));
  const targetsOf = ({ transitions, always = [] }: AnyStateNode): readonly AnyStateNode[] =>
    [...always, ...[...transitions].flatMap(([type, all]) => (isAutomatic(type) ? all : []))]
      .flatMap(({ target = [] }) => target)
      .flatMap((it) => (it.type === 'history' ? Object.values(it.parent?.states ?? {}) : it));
  const entered = new Set<AnyStateNode>();
  const snapshots: AnyMachineSnapshot[] = [machineSnapshotOf(actor)];
  for (const { machine, value, context, _nodes: active } of snapshots) {
    for (const target of active.flatMap(targetsOf)) {
      if (entered.has(target) || target.type === 'history') continue;
      entered.add(target);
      const next = machine.resolveState({
        value: valueWith(machine.root, value, target.path),
        context,
      });
      if (next.status === 'active') snapshots.push(next);
    }
  }
  return snapshots.slice(1);
}

/** The value of `node` after it enters the state at this path. Other regions keep their states. */
function valueWith(
  node: AnyStateNode,
  value: unknown,
  [name, ...rest]: readonly string[],
): StateValue {
  if (name === undefined) return {};
  const inner = valueWith(node.states[name] as AnyStateNode, Object(value)[name], rest);
  return { ...(node.type === 'parallel' && Object(value)), [name]: inner };
}
