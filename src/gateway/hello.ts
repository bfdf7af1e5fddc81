/**
 * The handshake between two servers, and the reasons for refusing it. The dialling server sends its
 * hello first. A refusal is one line that says what to do. It appears in the dialling server's log
 * after the peer's name, so "it" in these messages is the server that refuses.
 */
import { LANES, type Lane } from '../router/lanes.js';
import { identityMismatch, type ServerIdentity } from '../router/server-identity.js';
import { BadFrame } from './frames.js';

/** The version of the protocol after the hello. A peer with another version is refused. */
const PROTOCOL = 2;

/** The identity that a server presents in the handshake. */
export interface Identity {
  /** The cluster's name, shared by all its servers. */
  readonly cluster: string;
  /** The settings that all servers must share. Empty or absent if there are none. */
  readonly settings?: string;
  readonly server: string;
  /**
   * A random id, generated at each start. It is used to detect a server that connects to itself,
   * and two servers that use the same name.
   */
  readonly instance: string;
  /** The identity stored in the data directory. Absent if the server has none. */
  readonly disk?: ServerIdentity | undefined;
}

/** The dialling server's first frame on each lane. */
export interface Hello extends Identity {
  readonly protocol: number;
  /** The name of the server that it expects to reach. */
  readonly to: string;
  readonly lane: Lane;
}

/** The reply to a hello: the listener's identity, or its reason for refusing. */
export type Answer = Identity | { readonly refused: string };

export function helloOf(self: Identity, to: string, lane: Lane): Hello {
  return { protocol: PROTOCOL, ...self, to, lane };
}

export function encodeGreeting(greeting: Hello | Answer): Uint8Array {
  return new TextEncoder().encode(JSON.stringify(greeting));
}

/** The peers that a server knows. */
export interface KnownPeers {
  has(server: string): boolean;
  /** The disk identity that the peer presented most recently. */
  diskOf(server: string): ServerIdentity | undefined;
}

/** Throws `BadFrame` if the body is not a hello. */
export function decodeHello(body: Uint8Array): Hello {
  const hello = decode(body);
  const isHello =
    typeof hello['protocol'] === 'number' &&
    isIdentity(hello) &&
    isText(hello['to']) &&
    (hello['protocol'] !== PROTOCOL || LANES.includes(hello['lane'] as Lane));
  if (!isHello) throw new BadFrame('invalid hello');
  return hello as unknown as Hello;
}

/** Throws `BadFrame` if the body is not an answer to a hello. */
export function decodeAnswer(body: Uint8Array): Answer {
  const answer = decode(body);
  if (isText(answer['refused'])) return { refused: answer['refused'] as string };
  if (!isIdentity(answer)) throw new BadFrame('invalid answer to a hello');
  return answer as unknown as Identity;
}

/** Returns the reason for refusing a hello, or undefined to accept it. */
export function refusalOf(hello: Hello, self: Identity, peers: KnownPeers): string | undefined {
  const { protocol, cluster, server, instance, to } = hello;
  if (protocol !== PROTOCOL) {
    const versions = `version ${PROTOCOL} of the peer protocol, not ${protocol}`;
    return `it uses ${versions}: run compatible releases`;
  }
  if (instance === self.instance) {
    return 'that is the address of this server itself: correct it or remove it';
  }
  if (cluster !== self.cluster) {
    const remedy = `correct the address or the 'cluster' option`;
    return `it belongs to cluster '${self.cluster}', not '${cluster}': ${remedy}`;
  }
  if ((hello.settings ?? '') !== (self.settings ?? '')) {
    const [its, ours] = [self, hello].map((it) => (it.settings ? `'${it.settings}'` : 'defaults'));
    return `it runs with ${its} and this server with ${ours}: give all servers the same options`;
  }
  if (server === self.server) {
    return `it is also named '${server}': give each server a unique name`;
  }
  if (to !== self.server) return `it is named '${self.server}', not '${to}': correct the name`;
  if (!peers.has(server)) {
    const remedy =
      "if it was removed, rejoin with an empty data directory; in a program, add it to 'peers'";
    return `it does not list '${server}' as a member: ${remedy}`;
  }
  return diskMismatch(hello, peers);
}

/** Returns a reason if the server that answered is not the one that was dialled. */
export function answerMismatch(answer: Identity, self: Identity, to: string): string | undefined {
  // A local socket can be assigned the very port that it dials, and then connects to itself.
  if (answer.instance === self.instance) return 'connection refused';
  const isMeant = answer.cluster === self.cluster && answer.server === to;
  return isMeant ? undefined : `it is server '${answer.server}' of cluster '${answer.cluster}'`;
}

/**
 * Returns a reason if a peer's disk is not the one known under its name. Such a peer has lost its
 * earlier votes and acknowledgements.
 */
export function diskMismatch({ server, disk }: Identity, peers: KnownPeers): string | undefined {
  const why = identityMismatch(peers.diskOf(server), disk);
  if (why === undefined) return undefined;
  const what = why === 'disk' ? 'is not its original one' : 'is an outdated copy';
  const commands = `'conclave admin replace ${server} ${server}' (in a program, 'servers.forget')`;
  const remedy = `start it with an empty one after ${commands}`;
  return `the data directory of server '${server}' ${what}: restore the right one, or ${remedy}`;
}

function decode(body: Uint8Array): Readonly<Record<string, unknown>> {
  try {
    const value: unknown = JSON.parse(new TextDecoder().decode(body));
    if (typeof value === 'object' && value !== null) return value as Record<string, unknown>;
  } catch {
    // Invalid JSON is reported below, like any other invalid greeting.
  }
  throw new BadFrame('the handshake is not a JSON object');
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
