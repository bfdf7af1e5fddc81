/**
 * The addresses that machines use, and the router's names behind them. No name contains `@` or `#`.
 *
 *     bank                  an actor
 *     order#A-17            the member of a family; the key is escaped
 *     bank@b, order#7@b     the same on the server b
 *     application@b#17      the reply to one call; without a server, application#17
 *     order#7##TAG@b        the reply to an `ask` with a key, which its receiver stores
 */
import type { Address, Envelope, Outgoing } from '../../../../actors/ports.js';
import { usage } from '../../../runtime/support/errors.js';
import { type LinkSource, reliableNamesOf } from './link-kind.js';
import { type Route, withRoute } from './messages.js';

/** The name from which the application sends its events. */
export const APPLICATION = 'application';
/** The length of a key in UTF-16 code units, as in `key.length`. */
export const KEY_LENGTH_MAX = 512;
/**
 * On threads, a family is this many actors of the router. Each has a log, so more would cost speed.
 * This number and `hashOf` are part of the stored format, and all servers must agree on them.
 */
export const PARTITIONS = 4;

const KEY_MARK = '##';

/** These have a meaning in an address, or would not survive UTF-8. */
const ESCAPED = /[%@#\p{Cc}\p{Cs}\ufeff]/gu;
const ESCAPE = /%([\da-f]{2})|%u([\da-f]{4})/g;

/** The names of one system. */
export interface SystemNames {
  /** The suffix by which other servers reach this one, such as `@shop`. Empty without a server. */
  readonly server: string;
  readonly actors: ReadonlySet<Address>;
  readonly families: ReadonlySet<string>;
  /** See `reliableNamesOf`. */
  readonly reliable: ReadonlySet<string>;
  /** Returns the router's name of the actor that runs a member. */
  partitionOf(family: string, key: string): Address;
}

/** Returns the names of a system that runs on threads. */
export function threadNames(system: LinkSource, server: string): SystemNames {
  const families = Object.keys(system.families ?? {});
  // Each message looks these names up in several maps, and a new string must be hashed again.
  const partitions = new Map(families.map((it) => [it, partitionsOf(it)]));
  return {
    server,
    actors: new Set(Object.keys(system.actors)),
    families: new Set(families),
    reliable: reliableNamesOf(system),
    partitionOf(family, key) {
      const index = hashOf(key) % PARTITIONS;
      return partitions.get(family)?.[index] ?? partitionName(family, index);
    },
  };
}

export function partitionName(family: string, index: number): Address {
  return `${family} partition ${index + 1}`;
}

export function partitionsOf(family: string): Address[] {
  return Array.from({ length: PARTITIONS }, (_, index) => partitionName(family, index));
}

/** Returns the family of a `partitionName`. Any other name is returned as it is. */
export function ownerOf(name: Address): string {
  return name.replace(/ partition \d+$/, '');
}

/** FNV-1a over UTF-16 code units. Its low bits mix poorly, so the high half is folded in. */
export function hashOf(text: string): number {
  let hash = 0x811c9dc5;
  for (let at = 0; at < text.length; at++) hash = Math.imul(hash ^ text.charCodeAt(at), 0x01000193);
  return (hash ^ (hash >>> 16)) >>> 0;
}

/** `family` may end in `@SERVER`. Throws `USAGE` for a bad key. */
export function memberAddress(family: string, key: string): Address {
  if (typeof family !== 'string' || typeof key !== 'string') {
    const part = typeof family === 'string' ? `a key of the family '${family}'` : 'a family';
    const given = typeof family === 'string' ? typeof key : typeof family;
    throw usage(`${part} must be a string, but its type is ${given}; use String(id)`);
  }
  if (key.length > KEY_LENGTH_MAX) {
    const limit = `the limit is ${KEY_LENGTH_MAX}; use a shorter key, or a hash of it`;
    throw usage(`a key of the family '${family}' has ${key.length} characters, and ${limit}`);
  }
  const escaped = key.replace(ESCAPED, (character) => {
    const code = character.charCodeAt(0).toString(16);
    return code.length > 2 ? `%u${code}` : `%${code.padStart(2, '0')}`;
  });
  return `${withoutServer(family)}#${escaped}${serverOf(family)}`;
}

/** Returns undefined if the address is not that of a member. */
export function memberOf(address: Address): { family: string; key: string } | undefined {
  const at = address.indexOf('#');
  if (at < 0 || isReplyAddress(address)) return undefined;
  const key = withoutServer(address.slice(at + 1));
  return { family: address.slice(0, at), key: key.includes('%') ? unescaped(key) : key };
}

function unescaped(key: string): string {
  return key.replace(ESCAPE, (_, short, long) => {
    return String.fromCharCode(Number.parseInt(short ?? long, 16));
  });
}

/** Whether the address is a `replyAddress` or a `keyAddress`. */
export function isReplyAddress(address: Address): boolean {
  const at = address.indexOf('#');
  if (at < 0) return false;
  const server = address.indexOf('@');
  if (server >= 0 && server < at) return true;
  if (at === APPLICATION.length && address.startsWith(APPLICATION)) return true;
  return address.includes(KEY_MARK, at);
}

/** `receiver` is the actor or the member that has the key. `server` is empty or `@shop`. */
export function keyAddress(receiver: Address, tag: string, server: string): Address {
  return receiver + KEY_MARK + tag + server;
}

/** Returns undefined if the address is not a `keyAddress`. The receiver keeps its server. */
export function splitKeyAddress(address: Address): { receiver: Address; tag: string } | undefined {
  if (!address.includes(KEY_MARK)) return undefined;
  const at = address.lastIndexOf(KEY_MARK);
  const tag = withoutServer(address.slice(at + KEY_MARK.length));
  return { receiver: address.slice(0, at) + serverOf(address), tag };
}

/**
 * The address of a request's reply. It is a string like any name, so a machine can store it, or
 * pass it to the actor that will reply. `server` is empty or `@shop`.
 */
export function replyAddress({ from, correlation }: Envelope, server: string): Address {
  return `${from.includes('@') ? from : from + server}#${correlation}`;
}

/** Most addresses have no server, and V8 searches much faster forward than backward. */
function serverStart(address: Address): number {
  return address.includes('@') ? address.lastIndexOf('@') : -1;
}

/** Returns the suffix of an address, such as `@shop`, or an empty string. */
export function serverOf(address: Address): string {
  const at = serverStart(address);
  return at < 0 ? '' : address.slice(at);
}

export function withoutServer(address: Address): Address {
  const at = serverStart(address);
  return at < 0 ? address : address.slice(0, at);
}

/** Builds the router's message. If `to` names this server, the receiver sees it in `from` too. */
export function outgoing(names: SystemNames, { from, to }: Route, body: Uint8Array): Outgoing {
  const isFromMember = from.includes('#');
  if (!isFromMember && names.actors.has(to)) return { to, kind: 'custom', payload: body };
  if (isReplyAddress(to)) {
    const { receiver } = splitKeyAddress(to) ?? {};
    if (receiver !== undefined) {
      const payload = withRoute(body, { from, to: withoutServer(to) });
      return { to: driverOf(names, receiver), kind: 'custom', payload };
    }
    const at = to.lastIndexOf('#');
    const payload = isFromMember ? withRoute(body, { from, to: '' }) : body;
    const correlation = Number(to.slice(at + 1));
    return { to: to.slice(0, at), kind: 'custom', payload, rpc: 'reply', correlation };
  }
  const server = serverOf(to);
  const suffix = server === names.server ? server : '';
  const member = memberOf(to);
  const hasRoute = isFromMember || member !== undefined || suffix !== '';
  return {
    to: member === undefined ? to : names.partitionOf(member.family, member.key) + server,
    kind: 'custom',
    payload: hasRoute ? withRoute(body, { from: from + suffix, to: withoutServer(to) }) : body,
  };
}

/** Returns the router's name of an actor or a member's partition, without this server's name. */
export function driverOf(names: SystemNames, address: Address): Address {
  const member = memberOf(address);
  const name = member ? names.partitionOf(member.family, member.key) : withoutServer(address);
  return serverOf(address) === names.server ? name : name + serverOf(address);
}

/** Returns the sender of a message as the receiving machine names it. */
export function senderAddress(envelope: Pick<Envelope, 'from'>, route: Route | undefined): Address {
  return route === undefined ? envelope.from : route.from + serverOf(envelope.from);
}

/** Whether a message takes a reliable link. An actor on another server decides that itself. */
export function mayBeReliable(
  { reliable, server }: SystemNames,
  from: Address,
  to: Address,
): boolean {
  const isReliable = (it: Address): boolean =>
    reliable.has(memberOf(it)?.family ?? withoutServer(it));
  const isRemote = serverOf(to) !== '' && serverOf(to) !== server;
  const { receiver = to } = splitKeyAddress(to) ?? {};
  const isCaller = isReplyAddress(receiver) || withoutServer(receiver) === APPLICATION;
  return isReliable(from) && !isCaller && (isRemote || isReliable(receiver));
}
