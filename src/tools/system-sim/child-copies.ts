/** Copies the children of a snapshot. The copies share their references with the originals. */
import type { AnyMachineSnapshot } from 'xstate';
import type { Snapshot } from '../../runtime/xstate/internals.js';
import {
  type Child,
  childTableOf,
  jobSnapshot,
  setChildTable,
  unknownFieldsOf,
} from '../../services/system/child-table.js';

type Copy = <T>(data: T) => T;

/** False for a job, a reducer, and a machine that has thrown before its first snapshot. */
export function isMachineSnapshot(snapshot: Snapshot | undefined): snapshot is AnyMachineSnapshot {
  return snapshot !== undefined && 'machine' in snapshot;
}

/** The children of an actor at all depths, parents first. */
export function childrenIn(root: AnyMachineSnapshot | undefined): Child[] {
  return [...(childTableOf(root)?.byNumber.values() ?? [])];
}

/** Returns a snapshot whose context and children are copies. */
export function copyOfTree(root: AnyMachineSnapshot, copy: Copy): AnyMachineSnapshot {
  const result = { ...root, context: copy(root.context) };
  replaceChildren(result, (child) => ({ ...child, snapshot: copyOfChild(child.snapshot, copy) }));
  return result;
}

/**
 * Changes the copy of a root's snapshot, so that each read of a child's snapshot makes a copy.
 * `methods` replace those of the machines in the definition.
 */
export function copyChildrenOnRead(root: AnyMachineSnapshot, copy: Copy, methods = {}): void {
  replaceChildren(root, (child) => ({
    ...child,
    get snapshot(): Snapshot {
      const isKnown = child.kind === 'machine' && child.src !== undefined;
      return Object.assign(copyOfChild(child.snapshot, copy), isKnown && methods);
    },
  }));
}

function replaceChildren(root: AnyMachineSnapshot, replace: (child: Child) => Child): void {
  const table = childTableOf(root);
  if (table === undefined) return;
  const byNumber = new Map(Array.from(table.byNumber, ([at, child]) => [at, replace(child)]));
  setChildTable(root, { ...table, byNumber });
}

function copyOfChild(snapshot: Snapshot, copy: Copy): Snapshot {
  if (!isMachineSnapshot(snapshot)) {
    return jobSnapshot(copy({ ...snapshot }), unknownFieldsOf(snapshot));
  }
  const { context, output, error, value, tags } = snapshot;
  return { ...snapshot, ...copy({ context, output, error, value, tags }) };
}
