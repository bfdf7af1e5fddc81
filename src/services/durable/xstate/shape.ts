/**
 * The _shape_ of a definition is its `version` and its structure: the states, the event names, and
 * the ids and names of its actors. It has no source text, no values and no numbers of delays, so
 * all builds and all processes of one source have the same shape. The store keeps the shape of each
 * deploy, so that a process can compare its own machine with a machine that it does not have.
 */
import type { AnyActorLogic, AnyStateNode } from 'xstate';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { catalogOf, isMachine, kindOf, nodesOf } from '../../../runtime/xstate/internals.js';
import type { Definition } from '../definition.js';
import { isTransient } from './declarations.js';
import { AFTER, delaysOf, shortestFirst, targetsOfDelay } from './delays.js';
import { earlierShapeOf, hashOf, ON, type Part, sorted } from './earlier-shape.js';

export interface StateShape {
  /** A hash of the type, regions, invokes and targets of delays. Stored from cluster version 5. */
  readonly outline: string | undefined;
  /** The names of the state's delays in one string. All numbers have the same name. */
  readonly delays: string;
  /** The other event descriptors that the state handles, sorted. */
  readonly events: readonly string[];
}

export interface LogicShape {
  readonly version: string | undefined;
  /** By the path of the state. Only a machine has states. */
  readonly states: ReadonlyMap<string, StateShape>;
}

export interface Shape {
  /** By the names that lead to the logic. The definition's own machine has an empty name. */
  readonly logics: ReadonlyMap<string, LogicShape>;
}

export interface OwnShape extends Shape {
  /** Identifies the deploy. */
  readonly id: string;
  /** The id of this build of the definition in the format of cluster version 4. */
  readonly earlierId: string;
  readonly encoded: string;
  readonly names: ReadonlyMap<AnyActorLogic, string>;
}

/** The stored form. `decodeShape` reads only the outlines and the names of the parts. */
type EncodedShape = readonly [hasCode: boolean, logics: readonly EncodedLogic[]];
type EncodedLogic = readonly [name: string, version: string | null, readonly EncodedState[]];
type EncodedState = readonly [path: string, parts: readonly Part[], outline?: string];

const NUMBERED_DELAY = /^xstate\.after\.(-?\d+(e[+-]\d+)?|Infinity)\./;
const OUTLINE_CHARS = 8;
const STAMP_CHARS = 6;

const shapes = new WeakMap<Definition, OwnShape>();

export function shapeOf(definition: Definition): OwnShape {
  return shapes.get(definition) ?? getOrAdd(shapes, definition, () => newShape(definition));
}

function newShape({ machine, actors, machines }: Definition): OwnShape {
  const names = new Map<AnyActorLogic, string>([[machine, '']]);
  const add = (logic: AnyActorLogic, name: string): unknown => getOrAdd(names, logic, () => name);
  // The loop also visits the logic that it adds.
  for (const [logic, parent] of names) {
    if (!isMachine(logic)) continue;
    for (const [name, it] of sorted(catalogOf(logic))) add(it, `${parent}/${name}`);
    if (logic !== machine) continue;
    // Processes may differ in their other machines without disagreeing about this one.
    for (const [name, it] of sorted(actors)) if (!machines.includes(name)) add(it, name);
  }
  const earlier = earlierShapeOf(names);
  const logics = [...names.keys()].map((it, at) =>
    withOutlines(it, earlier.logics[at] as EncodedLogic),
  );
  const encoded = JSON.stringify([false, logics] satisfies EncodedShape);
  const shape = decodeShape(encoded);
  const structure = [...shape.logics].map(([name, it]) => [name, it.version, [...it.states]]);
  const id = hashOf(JSON.stringify(structure));
  return { ...shape, id, earlierId: earlier.id, encoded, names };
}

function withOutlines(logic: AnyActorLogic, encoded: EncodedLogic): EncodedLogic {
  if (!isMachine(logic)) return encoded;
  const [name, version, states] = encoded;
  const outlines = new Map(
    [...nodesOf(logic).values()].map((it) => [pathOfState(it), outlineOfState(it)]),
  );
  return [
    name,
    version,
    states.map(([path, parts]) => [path, parts, outlines.get(path) as string]),
  ];
}

function outlineOfState(node: AnyStateNode): string {
  const regions = node.type === 'parallel' && Object.keys(node.states).sort();
  const configs = [node.config.invoke ?? []].flat();
  const invokes = node.invoke.map(({ id }, at) => {
    const { id: given, src } = configs[at] as (typeof configs)[number];
    const logic = typeof src === 'string' ? catalogOf(node.machine).get(src) : undefined;
    // The name of its logic helps to identify an invoke, except for a job with an `id`.
    const isKnownById = logic === undefined || (given !== undefined && kindOf(logic) === 'job');
    return isKnownById ? id : `${id} ${src}`;
  });
  const delays = shortestFirst(delaysOf([node])).map(targetsOfDelay);
  const outline = [node.type, regions, isTransient(node), invokes.sort(), delays];
  return hashOf(JSON.stringify(outline)).slice(0, OUTLINE_CHARS);
}

/** A shape that the store has dropped, or that is malformed, has no logic at all. */
export function decodeShape(encoded: string): Shape {
  try {
    const [, logics] = JSON.parse(encoded) as EncodedShape;
    const entries = logics.flatMap(([name, version, given]) => {
      // A job has no states, and a reducer has one state with one part.
      const states = given.filter(([, parts]) => parts.length > 1);
      // Callers may lack the jobs and reducers in the option `actors`.
      if (states.length === 0 && !name.includes('/')) return [];
      const decoded = new Map(states.map((it) => [it[0], decodeState(it)]));
      return [[name, { version: version ?? undefined, states: decoded }] as const];
    });
    return { logics: new Map(entries) };
  } catch {
    return { logics: new Map() };
  }
}

function decodeState([, parts, outline]: EncodedState): StateShape {
  const all = parts.flatMap(([name]) => (name.startsWith(ON) ? [name.slice(ON.length)] : []));
  const delays = all.filter((it) => it.startsWith(AFTER));
  const names = delays.map((it) => (NUMBERED_DELAY.test(it) ? 'number' : it));
  return { outline, delays: names.sort().join(), events: all.filter((it) => !delays.includes(it)) };
}

/** A record names the deploy that has written it with the start of its id. */
export function stampOf(deployId: string): string {
  return deployId.slice(0, STAMP_CHARS);
}

export function pathOfState({ path }: AnyStateNode): string {
  return path.join('.');
}
