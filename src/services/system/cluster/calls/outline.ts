/**
 * The outline of a system: its actors and families, and the states and tags of their machines. The
 * active server sends it to each remote caller, which therefore needs none of the module's code.
 */
import {
  type AnyMachineSnapshot,
  type AnyStateMachine,
  type AnyStateNode,
  createMachine,
} from 'xstate';
import { usage } from '../../../../runtime/support/errors.js';
import { childTableOf } from '../../child-table.js';
import type { SystemDefinition } from '../../define.js';
import { logicsOf, machinesOf } from '../../logics.js';

interface MachineOutline {
  readonly root: object;
  /** The name of each child machine, and its position in `SpecOutline.machines`. */
  readonly children: readonly (readonly [src: string, position: number])[];
}

interface SpecOutline {
  readonly persist: boolean | undefined;
  /** The actor's own machine comes first. */
  readonly machines: readonly MachineOutline[];
}

/** The fields of a snapshot that are data. */
const DATA_FIELDS = ['status', 'value', 'context', 'output', 'error', 'tags', 'children'];
const WITHOUT_MACHINE = { can: needsMachine('can'), getMeta: needsMachine('getMeta') };

/** Returns JSON. */
export function outlineOf({ actors, families = {} }: SystemDefinition): string {
  const outline = (specs: SystemDefinition['actors']) =>
    mapValues(
      specs,
      ({ machine, persist }): SpecOutline => ({ persist, machines: treeOutline(machine) }),
    );
  return JSON.stringify({ actors: outline(actors), families: outline(families) });
}

/** The machines of the result have states, but no transitions. */
export function definitionIn(outline: string): SystemDefinition {
  const parse = (specs: Readonly<Record<string, SpecOutline>>) =>
    mapValues(specs, ({ persist, machines }) => ({ persist, machine: treeIn(machines) }));
  const { actors, families } = JSON.parse(outline);
  return { actors: parse(actors), families: parse(families) } as SystemDefinition;
}

/** Hides the outline's machines in a new snapshot, and in the snapshots of its children. */
export function makeData(root: AnyMachineSnapshot): void {
  const children = Array.from(childTableOf(root)?.byNumber.values() ?? [], (it) => it.snapshot);
  for (const snapshot of [root, ...children].filter((it) => 'machine' in it)) {
    Object.assign(snapshot, WITHOUT_MACHINE);
    for (const key of Reflect.ownKeys(snapshot)) {
      if (DATA_FIELDS.includes(key as string)) continue;
      Object.defineProperty(snapshot, key, { enumerable: false });
    }
  }
}

function treeOutline(root: AnyStateMachine): MachineOutline[] {
  const machines: unknown[] = machinesOf(root);
  return machinesOf(root).map((machine) => {
    const own = logicsOf(root).filter(
      ({ owner, logic }) => owner === machine && machines.includes(logic),
    );
    const children = own.map(({ src, logic }) => [src, machines.indexOf(logic)] as const);
    return { root: stateOutline(machine.root), children };
  });
}

function treeIn(outlines: readonly MachineOutline[]): AnyStateMachine {
  const machines: AnyStateMachine[] = outlines.map(({ root }) => createMachine(root as never));
  // A machine may be its own descendant, so the children are added afterwards.
  for (const [at, { implementations }] of machines.entries()) {
    for (const [src, position] of outlines[at]?.children ?? []) {
      implementations.actors[src] = machines[position] as AnyStateMachine;
    }
  }
  return machines[0] as AnyStateMachine;
}

function needsMachine(method: string): () => never {
  return () => {
    const problem = `${method}() needs the machine, which connectSystem does not load`;
    throw usage(`${problem}; use machine.resolveState(snapshot).${method}()`);
  };
}

function stateOutline({ id, type, tags, states }: AnyStateNode): object {
  // XState requires an initial state, although no actor ever starts from an outline.
  const initial = type === 'compound' ? Object.keys(states)[0] : undefined;
  return { id, type, tags, initial, states: mapValues(states, stateOutline) };
}

function mapValues<From, To>(
  object: Readonly<Record<string, From>>,
  convert: (value: From) => To,
): Record<string, To> {
  return Object.fromEntries(Object.entries(object).map(([key, value]) => [key, convert(value)]));
}
