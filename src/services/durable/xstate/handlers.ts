/**
 * A delayed event or a message carries the _handlers_ that the sending code has for it: the
 * transitions of the recipient's machine that match its type. `kept-events.ts` compares them with
 * the handlers of the code that receives the event.
 */
import { inspect } from 'node:util';
import type { AnyStateMachine, AnyTransitionDefinition } from 'xstate';
import { machineOf } from '../../../../actors/durable/protocol.js';
import { getOrAdd } from '../../../../actors/get-or-add.js';
import { isMachine, nodesOf } from '../../../runtime/xstate/internals.js';
import type { Definition } from '../definition.js';
import type { Address } from '../record/address.js';
import type { Actor } from './adapter.js';
import { describeGuard } from './descriptions.js';
import { hashOf } from './earlier-shape.js';
import { handles } from './later-deploys.js';
import { pathOfState, shapeOf, stampOf } from './shape.js';

/** The kinds of handlers. These numbers are stored. An empty one has no target and no action. */
export const EMPTY = 0;
const WILDCARD = 1;
export const NAMED = 2;

export interface Handler {
  /** The path of its state. */
  readonly path: string;
  readonly kind: number;
  /** A hash of its guard, or empty without one. Undefined in an event of cluster version 5. */
  readonly guard: string | undefined;
  /**
   * The only hash of the guard in a stored event of cluster version 5. It may differ between
   * builds, and misses some edits. Such events must find their handlers, so it must never change.
   */
  readonly earlierGuard: string;
  /** Names a child machine, if the sender does not know which one receives the event. */
  readonly logic?: string | undefined;
}

export interface OwnHandler extends Handler {
  /** Whether it has a function outside any named guard, which only its place identifies. */
  readonly isInline: boolean;
}

export interface SentHandlers {
  /** The stamp of the sending deploy if that deploy has `migrate`, and otherwise empty. */
  readonly migrator: string;
  readonly handlers: readonly Handler[];
}

/** Stored as JSON. `guards` has each `guard` that differs from `earlierGuard`, by position. */
type StoredHandlers = readonly [
  migrator: string,
  handlers: readonly (readonly [
    path: string,
    kind: number,
    earlierGuard: string,
    logic?: string,
  ])[],
  guards?: Readonly<Record<number, string>>,
];

const GUARD_CHARS = 6;
/** Event types may contain data, so a machine's cache is cleared when it has this many. */
const CACHED_TYPES_MAX = 1_024;

/** By machine and event type. */
const caches = new WeakMap<AnyStateMachine, Map<string, readonly OwnHandler[]>>();
/** The JSON of a list of handlers, after the `migrator`. */
const encodings = new WeakMap<readonly Handler[], string>();

/** The handlers of an event for an actor of the sender's own instance. */
export function localHandlersOf(
  own: Definition,
  { logic }: Actor,
  type: string,
): string | undefined {
  if (!isMachine(logic) || type.startsWith('xstate.')) return undefined;
  return encodeHandlers(own, handlersIn(logic, type));
}

/** The handlers of a message. Undefined if this process lacks the recipient's machine. */
export function remoteHandlersOf(own: Definition, to: Address, type: string): string | undefined {
  const recipient = own.peers.get(machineOf(to.key));
  if (recipient === undefined) return undefined;
  if (to.actor === 0) return encodeHandlers(recipient, handlersIn(recipient.machine, type));
  const ofChildren = [...shapeOf(recipient).names].flatMap(([child, logic]) => {
    return isMachine(child) ? handlersIn(child, type).map((it) => ({ ...it, logic })) : [];
  });
  return encodeHandlers(recipient, ofChildren);
}

export function handlersIn(machine: AnyStateMachine, type: string): readonly OwnHandler[] {
  const cache = getOrAdd(caches, machine, () => new Map<string, readonly OwnHandler[]>());
  if (cache.size >= CACHED_TYPES_MAX) cache.clear();
  return getOrAdd(cache, type, () =>
    [...nodesOf(machine).values()]
      .flatMap((node) => [...node.transitions].filter(([descriptor]) => handles(descriptor, type)))
      .flatMap(([, transitions]) => transitions.map(handlerOf)),
  );
}

export function kindOfHandler({ target, actions, eventType }: AnyTransitionDefinition): number {
  if (!target && actions.length === 0) return EMPTY;
  return eventType === '*' ? WILDCARD : NAMED;
}

function handlerOf(transition: AnyTransitionDefinition, at: number): OwnHandler {
  const { source, guard } = transition;
  const hash = (text: string): string => (guard ? hashOf(text).slice(0, GUARD_CHARS) : '');
  const description = describeGuard(source.machine, guard, at);
  return {
    path: pathOfState(source),
    kind: kindOfHandler(transition),
    guard: hash(description),
    earlierGuard: hash(
      inspect(typeof guard === 'function' ? at : guard, { depth: null, sorted: true }),
    ),
    isInline: description !== describeGuard(source.machine, guard),
  };
}

function encodeHandlers(definition: Definition, handlers: readonly Handler[]): string {
  const json = getOrAdd(encodings, handlers, () => {
    const rows = handlers.map(({ path, kind, earlierGuard, logic }) => {
      return logic === undefined ? [path, kind, earlierGuard] : [path, kind, earlierGuard, logic];
    });
    const guards = handlers.map((it) => (it.guard === it.earlierGuard ? undefined : it.guard));
    return `${JSON.stringify(rows)},${JSON.stringify({ ...guards })}`;
  });
  return `["${definition.migrate ? stampOf(shapeOf(definition).id) : ''}",${json}]`;
}

export function decodeHandlers(json: string): SentHandlers {
  const [migrator, rows, guards] = JSON.parse(json) as StoredHandlers;
  const handlers = rows.map(([path, kind, earlierGuard, logic], at) => {
    return { path, kind, guard: guards && (guards[at] ?? earlierGuard), earlierGuard, logic };
  });
  return { migrator, handlers };
}
