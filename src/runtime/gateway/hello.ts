/**
 * The handshake between two servers, and the reasons for refusing it. The dialling server sends its
 * hello first. A refusal is one line that says what to do. It appears in the dialling server's log
 * after the peer's name, so "it" in these messages is the server that refuses.
 */
import { CLUSTER_VERSION, isSupportedVersion } from '../../../actors/cluster-version.js';
import { LANES, type Lane } from '../router/lanes.js';
import {
  identityMismatch,
  isServerIdentity,
  type ServerIdentity,
} from '../router/server-identity.js';
import { BadFrame, parseObject } from './frames.js';

/** The software that a server runs. */
export interface Build {
  /** The version of its package. */
  readonly release: string;
  /** The newest cluster version that it supports. */
  readonly clusterVersionMax: number;
}

const DIVERGENCE_REMEDY =
  "If a majority has the same value, stop the others, name them in 'conclave admin " +
  "finish-upgrade', and replace them. Otherwise stop all servers and run 'conclave recover' on " +
  'one, or restore a backup';

export const CODE_REMEDY =
  'use the same files on every server. To upgrade, stop all servers first; if the change does ' +
  'not affect any result or snapshot, give both versions the same codeVersion';

/** The refusal between two servers of which only one has raised its cluster version so far. */
export const SWITCHING = 'the servers are switching to a newer cluster version';

/** The refusal of a server that has not yet found the caller, or that is in conflict. */
export const UNCONFIRMED =
  "it has not confirmed this server's address; if this persists, see its log";

/** The identity that a server presents in the handshake. */
export interface Identity {
  /** The cluster's name, shared by all its servers. */
  readonly cluster: string;
  /** The settings that all servers must share. Empty or absent if there are none. */
  readonly settings?: string;
  /** The options that affect the result of applying a log entry. */
  readonly stateSettings?: string | undefined;
  /**
   * A hash of the files that a user's state machine imports. A server of 0.10.0 sends none, and
   * neither does one with a `codeVersion`.
   */
  readonly importsHash?: string | undefined;
  readonly server: string;
  /**
   * A random id, generated at each start. It is used to detect a server that connects to itself,
   * and two servers that use the same name.
   */
  readonly instance: string;
  /** The identity stored in the data directory. Absent if the server has none. */
  readonly disk?: ServerIdentity | undefined;
  /**
   * The cluster version that the server uses now; default: the newest. Two servers connect only if
   * they use the same version.
   */
  readonly protocol?: number;
  readonly build?: Build;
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
  return { protocol: CLUSTER_VERSION, ...self, to, lane };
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
  const hello = parseObject(new TextDecoder().decode(body));
  const isHello =
    typeof hello['protocol'] === 'number' &&
    isIdentity(hello) &&
    isText(hello['to']) &&
    (!isSupportedVersion(hello['protocol']) || LANES.includes(hello['lane'] as Lane));
  if (!isHello) throw new BadFrame('invalid hello');
  return hello as unknown as Hello;
}

/** Throws `BadFrame` if the body is not an answer to a hello. */
export function decodeAnswer(body: Uint8Array): Answer {
  const answer = parseObject(new TextDecoder().decode(body));
  if (isText(answer['refused'])) return { refused: answer['refused'] as string };
  if (!isIdentity(answer)) throw new BadFrame('invalid answer to a hello');
  return answer as unknown as Identity;
}

/**
 * Returns the reason for refusing a hello, or undefined to accept it. A hello with a newer cluster
 * version that this release supports passes: the caller must then raise its own version.
 */
export function refusalOf(hello: Hello, self: Identity, peers: KnownPeers): string | undefined {
  const { protocol, cluster, server, instance, to } = hello;
  const release = self.build?.release;
  if (!isSupportedVersion(protocol)) {
    const versions = `cluster version ${CLUSTER_VERSION} at most, not ${protocol}`;
    return `it runs release ${release}, which supports ${versions}: upgrade it`;
  }
  if (instance === self.instance) {
    return 'that is the address of this server itself: correct it or remove it';
  }
  if (cluster !== self.cluster) {
    const remedy = `correct the address or the 'cluster' option`;
    return `it belongs to cluster '${self.cluster}', not '${cluster}': ${remedy}`;
  }
  const otherImports = importsDifference(hello, self);
  if (otherImports !== undefined) return otherImports;
  const { protocol: version = CLUSTER_VERSION } = self;
  const [theirs, own] = [hello.stateSettings, self.stateSettings];
  if (theirs !== undefined && theirs !== own) {
    const problem = `it runs with ${own} and this server with ${theirs}`;
    return `${problem}, so their replicas can diverge. ${DIVERGENCE_REMEDY}`;
  }
  if (protocol < version) {
    if ((hello.build?.clusterVersionMax ?? protocol) >= version) return SWITCHING;
    const remedy = `upgrade this server to release ${release}`;
    return `the cluster was upgraded to version ${version}: ${remedy}`;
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
    // This says nothing about the caller. A removed server learns of its removal from the layout.
    const cause = 'it may be starting, or unable to store the newest layout, so see its log';
    const remedy = "if it has the option 'peers', add this server there";
    return `it does not list '${server}' as a member: ${cause}; ${remedy}`;
  }
  return diskMismatch(hello, peers);
}

/** Returns a reason if both servers have a hash of their imports, and the hashes differ. */
export function importsDifference(
  { importsHash: own }: Pick<Identity, 'importsHash'>,
  { importsHash: its }: Pick<Identity, 'importsHash'>,
): string | undefined {
  if (own === undefined || its === undefined || own === its) return undefined;
  const problem = `its state machine imports files with hash ${its}, and this server's ${own}`;
  return `${problem}: ${CODE_REMEDY}`;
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
  // A peer that has missed a replacement, because its disk is full, refuses a valid directory.
  const caution =
    'Keep the directory if only one server refuses it, and see the log of that server';
  const problem = `the data directory of server '${server}' ${what}`;
  return `${problem}: restore the right one, or ${remedy}. ${caution}`;
}

function isIdentity(it: Readonly<Record<string, unknown>>): boolean {
  const hasDisk = it['disk'] === undefined || isServerIdentity(it['disk']);
  const build = it['build'] as Partial<Build> | null | undefined;
  const hasBuild =
    build === undefined || (isText(build?.release) && Number.isInteger(build?.clusterVersionMax));
  return hasDisk && hasBuild && [it['cluster'], it['server'], it['instance']].every(isText);
}

function isText(value: unknown): boolean {
  return typeof value === 'string' && value !== '';
}
