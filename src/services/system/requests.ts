/** The field `requests` of a system: the events that the search sends, as the application would. */

import type { AnyEventObject, AnyStateMachine, EventFromLogic } from 'xstate';
import type { Address } from '../../../actors/ports.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { checkOptions, NUMBER, OBJECT, STRING } from '../../runtime/support/misspelt.js';
import { memberAddress } from './messaging/addresses.js';
import {
  CREATE_EVENT,
  type CreateOption,
  type Creation,
  creationOf,
} from './messaging/creation.js';
import { encodeMessage } from './messaging/messages.js';

/**
 * An event that the application may send, or its type. The search sends it any number of times,
 * unless `times` limits it. In a family, that limit applies to each key. In a family,
 * `{ create: { input } }` without `send` stands for the call `create`.
 *
 * @example
 * const requests: SystemRequest[] = ['pay', { type: 'add', id: 7 }, { send: 'cancel', times: 1 }];
 */
export type SystemRequest = AnyEventRequest<AnyStateMachine> | CreateRequest<AnyStateMachine>;

type AnyEventRequest<M extends AnyStateMachine> =
  string | AnyEventObject | WrappedRequest<M, string | AnyEventObject>;

interface CreateRequest<M extends AnyStateMachine> {
  readonly create: Exclude<CreateOption<M>, false>;
  readonly times?: number;
  readonly send?: never;
}

interface WrappedRequest<M extends AnyStateMachine, Event> {
  readonly send: Event;
  readonly times?: number;
  /** By default, the search tries both calls if the step reads its sender. */
  readonly as?: 'send' | 'ask';
  /** As for a call: with false, the request creates no member, and `{ input }` gives it one. */
  readonly create?: CreateOption<M>;
}

/**
 * The requests of each actor and family. The member of each key may get each of the events.
 *
 * @example
 * const requests: SystemRequests = { stock: ['restock'], order: { keys: ['A'], events: ['pay'] } };
 */
export type SystemRequests = Readonly<
  Record<
    string,
    | readonly SystemRequest[]
    | { readonly keys: readonly string[]; readonly events: readonly SystemRequest[] }
  >
>;

/** `SystemRequests` for these actors and families, with the events of each machine. */
export type RequestsFor<Actors, Families> = {
  readonly [Name in keyof Actors | keyof Families]?:
    | ActorRequests<Named<Actors, Name>>
    | FamilyRequests<Named<Families, Name>>;
};

/** The machines with this name. For an index signature, `Name` is `string` or `number`. */
type Named<Machines, Name> = Machines[(number extends Name ? string : Name) & keyof Machines];

type ActorRequests<Machine> = [Machine] extends [never] ? never : readonly RequestFor<Machine>[];

type FamilyRequests<Machine> = [Machine] extends [never]
  ? never
  : {
      readonly keys: readonly string[];
      readonly events: readonly (
        | RequestFor<Machine>
        | CreateRequest<Extract<Machine, AnyStateMachine>>
      )[];
    };

type RequestFor<Machine> = Machine extends AnyStateMachine
  ? string extends EventFromLogic<Machine>['type']
    ? AnyEventRequest<Machine> | CreateRequest<Machine>
    :
        | EventOrType<EventFromLogic<Machine>>
        | WrappedRequest<Machine, EventOrType<EventFromLogic<Machine>>>
  : never;

/** The type alone stands for an event that needs no other field. */
type EventOrType<Event> = Event extends { type: infer Type }
  ? Event | ({ type: Type } extends Event ? Type : never)
  : never;

/** One event for one actor or member, or one `create` call. */
export interface ListedRequest extends Creation {
  /** The name of the actor or the family. */
  readonly name: string;
  readonly key?: string;
  /** The name of the actor, or the address of the member. */
  readonly address: Address;
  readonly event: AnyEventObject;
  /** How often one run may send the request. Without a limit, this is `Infinity`. */
  readonly times: number;
  /** Undefined if the application may use either `send` or `ask`. */
  readonly as: 'send' | 'ask' | 'create' | undefined;
}

interface RequestingSystem {
  readonly actors?: object;
  readonly families?: object;
  readonly requests?: object;
}

const REQUEST_FIELDS = { send: undefined, times: NUMBER, as: STRING, create: undefined };
const CREATE_FIELDS = { create: undefined, times: NUMBER };
const FAMILY_FIELDS = { keys: undefined, events: undefined };

/** Lists the requests by name, then by key, then by event. Throws `USAGE` for a malformed one. */
export function requestsOf(system: RequestingSystem): ListedRequest[] {
  const { actors = {}, families = {}, requests = {} } = system;
  return Object.entries(requests).flatMap(([name, entry]) => {
    if (Object.hasOwn(actors, name)) return requestsOfActor(name, entry);
    if (Object.hasOwn(families, name)) return requestsOfFamily(name, entry);
    const names = Object.keys({ ...actors, ...families }).join(', ');
    throw usage(`'requests' names '${name}', which is no actor or family; the system has ${names}`);
  });
}

function requestsOfActor(name: string, entry: unknown): ListedRequest[] {
  if (!Array.isArray(entry)) {
    throw usage(`'${name}' is an actor, so requests.${name} must be a list, as in ['start']`);
  }
  return Array.from(entry, (it) => {
    const request = parse(it, `requests.${name}`);
    if (request.as !== 'create' && request.input === undefined)
      return { name, address: name, ...request };
    throw usage(`requests.${name} cannot create '${name}', which is not a family; remove 'create'`);
  });
}

function requestsOfFamily(name: string, entry: unknown): ListedRequest[] {
  const where = `requests.${name}`;
  if (OBJECT.accepts(entry)) checkOptions(where, Object(entry), FAMILY_FIELDS);
  const { keys, events } = Object(entry);
  if (!Array.isArray(keys) || !Array.isArray(events)) {
    const example = "{ keys: ['A', 'B'], events: ['start'] }";
    throw usage(`'${name}' is a family, so ${where} must have two lists, as in ${example}`);
  }
  if (keys.length === 0) throw usage(`${where} has no keys; list at least one, as in ['A']`);
  const parsed = Array.from(events, (it) => parse(it, where));
  return Array.from(keys).flatMap((key, at) => {
    const address = memberAddress(name, key);
    if (keys.indexOf(key) < at) throw usage(`${where} lists the key '${key}' twice; remove one`);
    return parsed.map((request) => ({ name, key, address, ...request }));
  });
}

function parse(request: unknown, where: string): Omit<ListedRequest, 'name' | 'address'> {
  const fields = Object(request);
  const isWrapped = 'send' in fields && !('type' in fields);
  const isCreate = !isWrapped && !('type' in fields) && Boolean(fields.create);
  const subject = `a request of ${where}`;
  if (isWrapped || isCreate)
    checkOptions(subject, fields, isCreate ? CREATE_FIELDS : REQUEST_FIELDS);
  const given = isWrapped || isCreate ? fields : { send: request };
  const { times = Infinity, as } = given;
  const send = isCreate ? CREATE_EVENT : given.send;
  const creation = creationOf(subject, given.create);
  const event = typeof send === 'string' ? { type: send } : send;
  if (typeof event?.type !== 'string') {
    const forms = "'pay', { type: 'add', name: 'tea' } or { send: 'pay', times: 1 }";
    throw usage(`${where} has an entry that is not a request; write it as in ${forms}`);
  }
  if (times !== Infinity && !(Number.isInteger(times) && times >= 1)) {
    throw usage(`'times' of '${event.type}' in ${where} must be a whole number of 1 or more`);
  }
  if (as !== undefined && as !== 'send' && as !== 'ask') {
    throw usage(`'as' of '${event.type}' in ${where} must be 'send' or 'ask'`);
  }
  try {
    encodeMessage('event', event, { isStrict: false, ...creation });
  } catch (error) {
    throw usage(`${where}: ${messageOf(error)}`);
  }
  return { event, times, as: isCreate ? 'create' : as, ...creation };
}
