/**
 * Creates children. XState constructs an `Actor` for each `invoke` and `spawn`, and announces it to
 * the system before it computes a snapshot. At that moment, the object becomes a reference.
 */
import type { AnyActorLogic, AnyStateMachine } from 'xstate';
import {
  type ClusterVersionSource,
  hasClusterVersion8,
} from '../../../../actors/cluster-version.js';
import { copyData } from '../../../../actors/copy-data.js';
import { usage } from '../../../runtime/support/errors.js';
import { type Actor, catalogOf, isMachine, kindOf } from '../../../runtime/xstate/internals.js';
import { type Child, type ChildRef, jobSnapshot } from '../child-table.js';
import type { SystemActor } from '../define.js';
import { MACHINE_STUB } from '../logics.js';
import { listOfFields } from '../storage/initial-fields.js';
import { invokesOf, unnamedLogicError } from '../supported.js';
import type { ChildScope } from './child-scope.js';
import { withFreshContext } from './machine-overrides.js';
import { copiedData } from './plain-data.js';

/** The options with which XState constructs a child. */
export interface SpawnOptions {
  readonly id?: string;
  readonly src: string | AnyActorLogic;
  readonly input: unknown;
  readonly systemId?: string;
  /** Always set for an invoke. */
  readonly syncSnapshot?: boolean;
}

/** Throws `USAGE` while a server of the cluster may be unable to read a record with children. */
export function assertChildrenAllowed(
  cluster: ClusterVersionSource | undefined,
  where: string,
): void {
  if (hasClusterVersion8(cluster)) return;
  const problem = `${where} starts a child, and children need cluster version 8`;
  throw usage(`${problem}; finish the upgrade of all servers first`);
}

/** Whether a state of the machine invokes this logic under this id. */
export function isInvokedBy(machine: AnyStateMachine, id: unknown, src: unknown): boolean {
  return invokesOf(machine).some((it) => it.id === id && it.src === src);
}

/** Whether an actor that the root creates is a job that stays outside the table of children. */
export function isFlatInvoke(root: AnyStateMachine, { logic, options }: Actor): boolean {
  const { id, src, systemId, syncSnapshot } = options as SpawnOptions;
  if (systemId !== undefined || syncSnapshot === undefined) return false;
  return kindOf(logic) === 'job' && isInvokedBy(root, id, src);
}

/** Returns the name of a new child's logic. Throws `USAGE` if a restart could not find it. */
export function nameOfLogic(
  { src }: SpawnOptions,
  owner: AnyActorLogic,
  { spec, where }: { readonly spec: Pick<SystemActor, 'persist'>; readonly where: string },
): string | undefined {
  if (typeof src === 'string') return src;
  const catalog = isMachine(owner) ? [...catalogOf(owner)] : [];
  const [name] = catalog.find(([, logic]) => logic === src) ?? [];
  // A generated name is a position, which an edit could give to other logic.
  if (spec.persist && (name === undefined || name.startsWith('xstate.')))
    throw unnamedLogicError(where);
  return name;
}

/** Removes everything of XState's `Actor` from the object, and gives it a reference's fields. */
export function turnIntoRef(actor: Actor, fields: ChildRef): ChildRef {
  for (const key of Object.keys(actor).reverse()) Reflect.deleteProperty(actor, key);
  return Object.assign(Object.setPrototypeOf(actor, Object.prototype), fields);
}

/** Computes a child's first snapshot. As for a root, the child gets its own copy of the context. */
export function firstStateOf(
  logic: AnyActorLogic,
  input: unknown,
  scope: ChildScope,
): Pick<Child, 'snapshot' | 'fields'> {
  const start = () => logic.getInitialSnapshot(scope as never, input);
  if (kindOf(logic) === 'reducer') return { snapshot: copyData(start()), fields: undefined };
  if (!isMachine(logic)) {
    // The job itself runs outside the step, so only that copy knows an observable's value.
    const unknown = 'context' in start() ? ['context'] : [];
    if (logic === MACHINE_STUB) unknown.push('context', 'value', 'matches', 'hasTag', 'can');
    const state = { status: 'active', output: undefined, error: undefined, input };
    return { snapshot: jobSnapshot(state, unknown), fields: undefined };
  }
  let fields: string | undefined;
  const fresh = copiedData();
  const freshContext: typeof fresh = (data, origin) => {
    fields = listOfFields(data);
    return fresh(data, origin);
  };
  return { snapshot: withFreshContext(logic, freshContext, start), fields };
}
