/**
 * What two servers say before anything else, and why one of them may refuse. The dialler begins; a
 * refusal is one line that ends what the dialler's operator reads, and says what to do.
 */
import { LANES, type Lane } from '../router/lanes.js';
import { type ServerIdentity, whyAnother } from '../router/server-identity.js';
import { BadFrame } from './frames.js';

/** The version of what follows the hello; one that differs is refused. */
const PROTOCOL = 1;

/** Who a server is. */
export interface Identity {
  /** The name that all servers of one cluster share. */
  readonly cluster: string;
  readonly server: string;
  /** Drawn at each start: tells a server from itself, and from another of the same name. */
  readonly instance: string;
  /** What its data directory says of it; without one it has nothing to forget. */
  readonly disk?: ServerIdentity | undefined;
}

/** The dialler's, for one lane. */
export interface Hello extends Identity {
  readonly protocol: number;
  /** Whom it wants to reach. */
  readonly to: string;
  readonly lane: Lane;
}

/** The answer: who the other is, or why there will be no connection. */
export type Answer = Identity | { readonly refused: string };

export function helloOf(self: Identity, to: string, lane: Lane): Hello {
  return { protocol: PROTOCOL, ...self, to, lane };
}

export function encodeGreeting(greeting: Hello | Answer): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(greeting));
}

/** By what a server knows the others. */
export interface Acquaintance {
  has(server: string): boolean;
  /** What its disk said when it was met last. */
  diskOf(server: string): ServerIdentity | undefined;
}

/** Throws `BadFrame` when it is none. */
export function decodeHello(body: Uint8Array): Hello {
  const hello = decode(body);
  const isHello =
    typeof hello['protocol'] === 'number' &&
    isIdentity(hello) &&
    isText(hello['to']) &&
    (hello['protocol'] !== PROTOCOL || LANES.includes(hello['lane'] as Lane));
  if (!isHello) throw new BadFrame('a hello that is none');
  return hello as unknown as Hello;
}

/** Throws `BadFrame` when it is none. */
export function decodeAnswer(body: Uint8Array): Answer {
  const answer = decode(body);
  if (isText(answer['refused'])) return { refused: answer['refused'] as string };
  if (!isIdentity(answer)) throw new BadFrame('an answer that is none');
  return answer as unknown as Identity;
}

/** Why a server refuses a dialler; undefined: it does not. */
export function refusalOf(hello: Hello, self: Identity, peers: Acquaintance): string | undefined {
  const { protocol, cluster, server, instance, to } = hello;
  if (protocol !== PROTOCOL) {
    const versions = `version ${PROTOCOL} of what servers say to each other, not ${protocol}`;
    return `it speaks ${versions}: run releases that go together`;
  }
  if (instance === self.instance) {
    return 'that is the address of this server itself: correct it, or take it out';
  }
  if (cluster !== self.cluster) {
    const remedy = `correct the address, or 'cluster'`;
    return `it belongs to cluster '${self.cluster}', not '${cluster}': ${remedy}`;
  }
  if (server === self.server) {
    return `it is called '${server}' too: give each server a name of its own`;
  }
  if (to !== self.server) return `it is called '${self.server}', not '${to}': correct the name`;
  if (!peers.has(server)) {
    const remedy = "one that was removed joins anew, empty; a program names it in 'peers'";
    return `it knows no server '${server}' yet, or any more: ${remedy}`;
  }
  return strangeDisk(hello, peers);
}

/** Why whoever has answered is not the server that was dialled; undefined: he is. */
export function whyNotMeant(answer: Identity, self: Identity, to: string): string | undefined {
  // On one machine a socket may be given the very port that it dials, and then it reaches itself.
  if (answer.instance === self.instance) return 'nobody listens there';
  const isMeant = answer.cluster === self.cluster && answer.server === to;
  return isMeant ? undefined : `it is server '${answer.server}' of cluster '${answer.cluster}'`;
}

/**
 * Why whoever bears a server's name is not the server that was known by it: what it promised before
 * is not on its disk. Undefined: it may be.
 */
export function strangeDisk({ server, disk }: Identity, peers: Acquaintance): string | undefined {
  const why = whyAnother(peers.diskOf(server), disk);
  if (why === undefined) return undefined;
  const what = why === 'disk' ? 'is not the one that it had' : 'is an older copy of its own';
  const orders = `'conclave admin replace ${server} ${server}', in a program 'servers.forget'`;
  const remedy = `let it begin anew with an empty one (${orders})`;
  return `the data directory of server '${server}' ${what}: put back the right one, or ${remedy}`;
}

function decode(body: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(body));
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
  } catch {
    // What is no JSON is no greeting either.
  }
  throw new BadFrame('a greeting that is none');
}

function isIdentity(it: Readonly<Record<string, unknown>>): boolean {
  const disk = it['disk'] as Partial<ServerIdentity> | null | undefined;
  const hasDisk = disk === undefined || (isText(disk?.id) && Number.isSafeInteger(disk?.life));
  const hasMarks = [disk?.marks, disk?.twins].every(
    (list) => list === undefined || Array.isArray(list),
  );
  return hasDisk && hasMarks && [it['cluster'], it['server'], it['instance']].every(isText);
}

function isText(value: unknown): boolean {
  return typeof value === 'string' && value !== '';
}
