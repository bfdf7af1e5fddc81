/** Lists the children of an actor or a member, in the playground and under `conclave run`. */
import type { AnyMachineSnapshot, AnyStateMachine } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { chartModel, isMachine } from '../../../runtime/chart-model/extract.js';
import type { StateValue } from '../../../runtime/trace/record.js';
import { type Child, childTableOf, ROOT } from '../../../services/system/child-table.js';
import { childPathOf, endOf, stateValueOf } from '../../../services/system/step-details.js';

export interface ChildState {
  /** See `childPathOf`. */
  readonly path: string;
  /** The last part of the path. */
  readonly name: string;
  /** 0 for a child of the root. */
  readonly depth: number;
  readonly status: 'running' | ReturnType<typeof endOf>;
  readonly value: StateValue;
  /** The index in `ChildList.charts`. Only a machine has a chart. */
  readonly chart?: number;
}

/** The id of a machine, and its `ChartModel` as JSON text. */
interface ChildChart {
  readonly id: string;
  readonly text: string;
}

export interface ChildList {
  /** Each child is followed by its descendants. */
  readonly all: readonly ChildState[];
  readonly charts: readonly ChildChart[];
}

const charts = new WeakMap<AnyStateMachine, ChildChart>();
const paths = new WeakMap<object, ReadonlyMap<string, Child>>();

/** If a child has taken the id of a child that has ended, only the running one is included. */
export function childrenByPath(root: AnyMachineSnapshot | undefined): ReadonlyMap<string, Child> {
  const table = childTableOf(root);
  if (root === undefined || table === undefined) return new Map();
  return getOrAdd(paths, table, () => {
    const byParent = Map.groupBy(table.byNumber.values(), ({ parent }) => parent);
    const found = new Map<string, Child>();
    const addChildrenOf = (parent: number): void => {
      for (const child of byParent.get(parent) ?? []) {
        const path = childPathOf(root.machine, table.byNumber, child.ref.$child) as string;
        if (child.phase === 'running' || !found.has(path)) found.set(path, child);
        addChildrenOf(child.ref.$child);
      }
    };
    addChildrenOf(ROOT);
    return found;
  });
}

/** Returns undefined if the actor has no children in this state. */
export function childListOf(root: AnyMachineSnapshot | undefined): ChildList | undefined {
  const children = childrenByPath(root);
  if (children.size === 0) return undefined;
  // A machine that a stub has replaced is not of this kind, and has no states.
  const drawn = [...children.values()].filter(({ kind }) => kind === 'machine');
  const machines = [...new Set(drawn.map(({ logic }) => logic))].filter(isMachine);
  const all = [...children].map(([path, child]): ChildState => {
    const { ref, src, kind, phase, snapshot, logic } = child;
    return {
      path,
      name: path.endsWith(ref.id) ? ref.id : String(src),
      depth: child.path.length - 1,
      status: phase === 'running' ? phase : endOf(snapshot),
      value: stateValueOf(snapshot),
      ...(kind === 'machine' && isMachine(logic) && { chart: machines.indexOf(logic) }),
    };
  });
  const chartOf = (it: AnyStateMachine) => ({ id: it.id, text: JSON.stringify(chartModel(it)) });
  return { all, charts: machines.map((it) => getOrAdd(charts, it, () => chartOf(it))) };
}

/** The context of a machine or a reducer. A promise, a callback and an observable have none. */
export function contextOf({ kind, snapshot }: Child): unknown {
  return kind === 'job' ? {} : Object(snapshot).context;
}

/** Joins the address of an actor or a member with the path of its child, if there is one. */
export function childAddress(owner: string, path: string | undefined): string {
  return path === undefined ? owner : `${owner}/${path}`;
}

/** Returns the child's path, or for a promise that of the machine which has started it. */
export function machinePathOf(
  root: AnyMachineSnapshot,
  owner: Child | undefined,
): string | undefined {
  const number = owner?.kind === 'job' ? owner.parent : owner?.ref.$child;
  return childPathOf(root.machine, childTableOf(root)?.byNumber, number);
}
