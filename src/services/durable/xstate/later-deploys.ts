/**
 * Compares a process's own machine with the shapes of later deploys. In an instance that such a
 * deploy has written, the process may take a step only if the step's structure is unchanged.
 */
import type { AnyActorLogic, AnyMachineSnapshot, AnyStateMachine, AnyStateNode } from 'xstate';
import { isMachine, isRunning, machineSnapshotOf } from '../../../runtime/xstate/internals.js';
import type { Actor, Inspection } from './adapter.js';
import {
  type LogicShape,
  type OwnShape,
  pathOfState,
  type Shape,
  type StateShape,
  stampOf,
} from './shape.js';

export interface LaterDeploy extends Shape {
  readonly id: string;
  readonly hasMigrate: boolean;
  /** The period in which the deploy ran, in the shard's time. */
  readonly addedMicros: number;
  readonly rolledBackMicros: number;
}

/** The store keeps no shape for a very large or very old deploy, which may contain anything. */
export function isUnknown({ logics }: Shape): boolean {
  return logics.size === 0;
}

/** False if the later deploy has the same structure, or only lacks some of the `actors`. */
export function differsFrom(own: Shape, later: Shape): boolean {
  if (isUnknown(later)) return true;
  return [...later.logics].some(([name, { version, states }]) => {
    const ownLogic = own.logics.get(name);
    if (ownLogic === undefined || ownLogic.version !== version) return true;
    if (ownLogic.states.size !== states.size) return true;
    return [...states].some(([path, state]) => {
      const ownState = ownLogic.states.get(path);
      return !isSameOutline(ownState, state) || String(ownState?.events) !== String(state.events);
    });
  });
}

/** Compares all that matters for as long as a state is active, whatever the event. */
function isSameOutline(own: StateShape | undefined, later: StateShape | undefined): boolean {
  if (own === undefined || later === undefined) return false;
  return own.delays === later.delays && own.outline === (later.outline ?? own.outline);
}

/**
 * Follows the steps of one instance, and finds the first change that they would observe.
 *
 * @internal
 */
export class StepComparison {
  /** Describes that change, as in "the state 'open'". */
  change: string | undefined;
  readonly #own: OwnShape;
  readonly #later: readonly LaterDeploy[];
  /** The active states of each machine actor before its next microstep. */
  readonly #active = new WeakMap<Actor, readonly AnyStateNode[]>();

  constructor(own: OwnShape, later: readonly LaterDeploy[]) {
    this.#own = own;
    this.#later = later;
    if (later.some(isUnknown)) this.change = 'its definition';
  }

  /** Checks an actor of a stored instance. */
  loaded(actor: Actor): void {
    const { logic, machineVersion } = actor;
    if (!isMachine(logic) || (!isRunning(actor) && actor._parent !== undefined)) return;
    const { status, _nodes: nodes } = machineSnapshotOf(actor);
    this.#enter(actor, status === 'active' ? nodes : []);
    const awaitsMigration = machineVersion !== logic.version;
    if (awaitsMigration && this.#later.some((it) => it.hasMigrate)) this.change ??= "'migrate'";
  }

  /** XState reports no microstep for the initial states of a new actor. */
  created(actor: Actor): void {
    if (isMachine(actor.logic)) this.#enter(actor, initialStatesOf(actor.logic.root));
  }

  microstep({ actorRef: actor, event, snapshot }: Inspection): void {
    const type = event?.type ?? '';
    const handlersOf = ({ states }: LogicShape, path: string): string =>
      String(states.get(path)?.events.filter((it) => handles(it, type)));
    for (const [own, later] of this.#pairs(actor.logic)) {
      for (const path of this.#active.get(actor)?.map(pathOfState) ?? []) {
        if (handlersOf(own, path) === handlersOf(later, path)) continue;
        this.change ??= `how ${describeState(path)} handles '${type}'`;
      }
    }
    this.#enter(actor, (snapshot as AnyMachineSnapshot)._nodes);
  }

  #enter(actor: Actor, nodes: readonly AnyStateNode[]): void {
    this.#active.set(actor, nodes);
    for (const [own, later] of this.#pairs(actor.logic)) {
      if (own.version !== later.version) this.change ??= "its 'version'";
      for (const path of nodes.map(pathOfState)) {
        if (isSameOutline(own.states.get(path), later.states.get(path))) continue;
        this.change ??= describeState(path);
      }
    }
  }

  /** The shapes of a machine in this deploy, and in each later deploy that has it too. */
  *#pairs(logic: AnyActorLogic): Generator<readonly [own: LogicShape, later: LogicShape]> {
    const name = this.#own.names.get(logic);
    if (name === undefined) return;
    const own = this.#own.logics.get(name);
    for (const deploy of this.#later) {
      const later = deploy.logics.get(name);
      if (own !== undefined && later !== undefined) yield [own, later];
    }
  }
}

/**
 * Protects the contexts that deploys have left behind when they were rolled back.
 *
 * @internal
 */
export class RolledBackDeploys {
  readonly #own: OwnShape;
  readonly #deploys: readonly LaterDeploy[];

  constructor(own: OwnShape, deploys: readonly LaterDeploy[]) {
    this.#own = own;
    this.#deploys = deploys;
  }

  /** Whether a `migrate` may have converted a context that has this version and this stamp. */
  hasMigratedTo(machine: AnyStateMachine, version: string | undefined, stamp?: string): boolean {
    if (stamp !== undefined && !this.#deploys.some(({ id }) => stampOf(id) === stamp)) return false;
    const name = this.#own.names.get(machine);
    if (name === undefined || version === undefined) return false;
    const versionOf = ({ logics }: Shape): string | undefined => logics.get(name)?.version;
    // The deploys after a migration keep its contexts, even if they have no `migrate` themselves.
    const first = this.#deploys.findIndex((it) => {
      return it.hasMigrate && (isUnknown(it) || versionOf(it) !== machine.version);
    });
    const mayHaveVersion = (it: Shape): boolean =>
      isUnknown(it) ? version !== machine.version : versionOf(it) === version;
    return first >= 0 && this.#deploys.slice(first).some(mayHaveVersion);
  }
}

export function handles(descriptor: string, type: string): boolean {
  if (descriptor === type || descriptor === '*') return true;
  return descriptor.endsWith('.*') && `${type}.`.startsWith(descriptor.slice(0, -1));
}

function initialStatesOf(node: AnyStateNode): AnyStateNode[] {
  const regions = node.type === 'parallel' ? Object.values(node.states) : [];
  const children = node.type === 'compound' ? node.initial.target : regions;
  return [node, ...children.flatMap(initialStatesOf)];
}

function describeState(path: string): string {
  return path === '' ? 'the root state' : `the state '${path}'`;
}
