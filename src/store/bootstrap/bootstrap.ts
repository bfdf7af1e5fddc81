/**
 * Cluster bootstrap. A server whose data directory names a cluster only checks its address. Any
 * other server polls the addresses in `--join`, until one of them has a cluster that it can join or
 * all of them agree to create one.
 */

import { randomUUID } from 'node:crypto';
import { hostname } from 'node:os';
import { resolve } from 'node:path';
import { CLUSTER_VERSION } from '../../../actors/cluster-version.js';
import type { StoreLayout } from '../../../machines/topology/layout.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { assertHasIdentityFile, IdentityFile } from '../../runtime/gateway/identity-file.js';
import { isLoopback, PEER_PORT, parsePlace, placeText } from '../../runtime/gateway/place.js';
import { type Answerer, askPlace } from '../../runtime/gateway/questions.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import type { Place, Transport } from '../../runtime/gateway/transport.js';
import { DataDirectory } from '../../runtime/storage/directory/data-directory.js';
import { assertContent, hasLayout } from '../../runtime/storage/files/layout-file.js';
import { ConclaveError, messageOf, usage } from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import { performance, sleep } from '../../runtime/support/timers.js';
import {
  assertRestoreFits,
  type PendingRestore,
  pendingRestoreFor,
  readPendingRestore,
  withCurrentFloor,
  writePendingRestore,
} from '../backup/pending-restore.js';
import { askPeerWith } from '../identity/ask-peer.js';
import { LISTEN_MS, PeerWatch } from '../identity/peer-watch.js';
import { LOCATE, type Whereabouts } from '../identity/rules.js';
import type { Lifecycle } from '../replicas/lifecycle.js';
import { readStoreLayout, writeStoreLayout } from '../topology/sharded-layout.js';
import { openBootstrapListener } from './bootstrap-listener.js';
import { clusterOf, type Membership, readClusterFile, writeClusterFile } from './cluster-file.js';
import {
  decide,
  type Introduction,
  introductionIn,
  type Member,
  type PeerReply,
  restoreToAdopt,
  type StoreSize,
  WHO,
  type Workload,
  whyIncompatible,
  withVersionChecked,
} from './introduction.js';
import { assertNamed, type JoinOptions } from './join-check.js';
import { assertSameName } from './own-address.js';
import { raiseOldMember } from './raise-old-member.js';
import { rebuildMemberFiles } from './rebuild-member-files.js';
import { restartMember } from './restart-member.js';
import { answerRestoreQuestion, copyRestore, RESTORE_QUESTION } from './restore-transfer.js';

export interface BootstrapOptions extends JoinOptions {
  readonly dataDir: string;
  readonly wishes: StoreSize;
  /** The number of shards, if it was given. A restored backup overrides only the default. */
  readonly shards?: number | undefined;
  readonly workload?: Workload;
  readonly sessionTtlMicros: number;
  /** See `Content`. */
  readonly isRestoreExclusive?: boolean | undefined;
  /** Aborts the bootstrap, which then rejects with the signal's reason. */
  readonly signal: AbortSignal | undefined;
  /** Receives warnings, and the reason for waiting whenever it changes. */
  readonly warn: (message: string, event?: 'file_rebuilt') => void;
  readonly lifecycle?: Lifecycle;
}

export interface FoundCluster extends Membership {
  readonly whereabouts: Whereabouts;
}

/** Long enough to skip one dead IP address of a host name and reach a distant server. */
const ASK_MS = 4_000;
/** A join request takes longer, because the cluster must commit it first. */
const JOIN_MS = 10_000;
const AGAIN_MS = 250;
const LOOPBACK = '127.0.0.1';
const REPORT_AFTER_MS = 750;

/** The address on which this server listens for other servers. */
export function listenPlace(options: JoinOptions): Place {
  return { host: isOnOneMachine(options) ? LOOPBACK : '', port: options.peerPort ?? PEER_PORT };
}

function isOnOneMachine({ certs, join = [], advertise }: JoinOptions): boolean {
  const places = advertise === undefined ? join : [...join, advertise];
  return certs === undefined || places.every((it) => parsePlace(it.trim()).host === LOOPBACK);
}

/**
 * Resolves once this server's membership in a cluster is on disk. Rejects with `USAGE`, `INPUT`,
 * `LISTEN`, `REFUSED` or the errors of `DataDirectory.open`.
 */
export async function bootstrap(given: BootstrapOptions): Promise<FoundCluster> {
  const places = placesOf(given);
  await raiseOldMember(given, [...places.keys()], () => assertUsable(given));
  const data = await DataDirectory.open(given.dataDir);
  try {
    await rebuildMemberFiles(given, [...places.keys()]);
    assertUsable(given);
    const known = readClusterFile(given.dataDir);
    // A new member has the newest version. A member whose files were rebuilt keeps its version.
    if (known === undefined) data.finishRaise();
    if (known?.isMember !== true) return await new Bootstrap(given, places, known).run();
    assertHasIdentityFile(given.dataDir);
    const { advertise: text, peerPort = PEER_PORT } = given;
    const advertise = text === undefined ? undefined : placeText(parsePlace(text, peerPort));
    const flags = { join: [...places.keys()], peerPort, advertise };
    return await restartMember({ ...given, flags, listen: listenPlace(given) }, known);
  } finally {
    data.close();
  }
}

function transportOf({ certs }: JoinOptions): Transport {
  return new SocketTransport(certs === undefined ? undefined : new Certificates(certs));
}

/** Throws `USAGE` before the directory is changed, so that it still opens as it did before. */
function assertUsable({ dataDir, workload, shards, name }: BootstrapOptions): void {
  pendingRestoreFor(dataDir, { content: workload?.content, shards });
  if (hasLayout(dataDir, 'group')) {
    throw usage(
      `${dataDir} holds one unsharded group, which cannot span servers. It is unchanged: open it ` +
        'without join. To move its state, start the cluster in empty directories and copy it there',
    );
  }
  const { content } = workload ?? {};
  if (content !== undefined) assertContent(dataDir, readStoreLayout(dataDir)?.content, content);
  const known = readClusterFile(dataDir);
  if (known !== undefined) assertSameName(dataDir, known.name, name);
}

/** Requests the identity of the server at each address, in parallel. */
async function introductionsAt(
  transport: Transport,
  places: ReadonlyMap<string, Place>,
): Promise<ReadonlyMap<string, PeerReply>> {
  const asked = [...places].map(async ([name, place]): Promise<[string, PeerReply]> => {
    try {
      const answer = await askPlace(transport, place, WHO, ASK_MS);
      return [name, introductionIn(answer) ?? { failure: 'it runs an incompatible version' }];
    } catch (error) {
      return [name, { failure: messageOf(error) }];
    }
  });
  return new Map(await Promise.all(asked));
}

/**
 * Rejects with `USAGE` if a member's code differs from that of its cluster. A server that is
 * already serving is right, and among starting servers the majority is. Members may have moved, so
 * each is identified by its reply from one of `places`.
 */
export async function assertSameCode(
  options: JoinOptions,
  workload: Workload,
  cluster: string,
  members: readonly Pick<Member, 'name'>[],
  places: readonly string[],
): Promise<void> {
  const parsed = new Map(places.map((place) => [place, parsePlace(place)]));
  const all = [...(await introductionsAt(transportOf(options), parsed))];
  const replyOf = ({ name }: Pick<Member, 'name'>): [string, PeerReply] =>
    all.find(([, it]) => 'name' in it && it.name === name && it.consent === cluster) ?? [
      name,
      { failure: 'it does not answer' },
    ];
  const replies = new Map(members.map(replyOf));
  const problem = whyIncompatible(workload, replies, ({ isServing }) => isServing === true);
  if (problem !== undefined) throw usage(problem);
}

/** The `--join` addresses, keyed and sorted by normalized `HOST:PORT`. Throws `USAGE`. */
function placesOf({ join = [], certs }: JoinOptions): ReadonlyMap<string, Place> {
  const places = new Map<string, Place>();
  for (const text of join) {
    const place = parsePlace(text.trim());
    if (certs === undefined && !isLoopback(place.host)) {
      throw usage(`${text} is not on this machine: pass --certs, a folder of certificates`);
    }
    const name = placeText(place);
    if (places.has(name)) throw usage(`--join names ${name} twice: list each server once`);
    places.set(name, place);
  }
  if (places.size === 0) throw usage('--join names no server: list at least one');
  return new Map([...places].sort(([a], [b]) => (a < b ? -1 : 1)));
}

/** The default server name: the host, plus the port unless it is the default port. */
function nameOf({ host, port }: Place): string {
  const name = port === PEER_PORT ? host : `${host}-${port}`;
  return name
    .toLowerCase()
    .replace(/[^\w.-]/g, '-')
    .slice(-63);
}

class Bootstrap {
  readonly #given: BootstrapOptions;
  readonly #places: ReadonlyMap<string, Place>;
  readonly #transport: Transport;
  readonly #watch: PeerWatch;
  /** The cluster that this server's single-server store was restored from, if any. */
  readonly #restoredFrom: string | undefined;
  #self: Introduction;
  #listeningSince = 0;
  #reported = '';
  #askedAt = 0;
  /** Whether this server has tried to copy a peer's backup. */
  #hasCopied = false;
  /** The latest reason for waiting, and when it first appeared. */
  #waiting = { message: '', since: 0 };

  constructor(
    given: BootstrapOptions,
    places: ReadonlyMap<string, Place>,
    agreed: Membership | undefined,
  ) {
    this.#given = given;
    this.#places = places;
    this.#transport = transportOf(given);
    const own = agreed?.members.find(({ name }) => name === agreed.name);
    // An existing single-server store becomes a cluster of one without waiting for other servers.
    // This does not apply if the stored layout lists servers. Such a layout means that this server
    // crashed while it was joining them.
    const found = agreed === undefined ? readStoreLayout(given.dataDir) : undefined;
    const hasStore = found !== undefined && found.servers === undefined;
    this.#self = {
      instance: randomUUID(),
      disk: '',
      name: null,
      place: null,
      list: [...places.keys()],
      wishes: given.wishes,
      ...given.workload,
      clusterVersion: CLUSTER_VERSION,
      consent: agreed?.cluster ?? null,
      cluster: hasStore ? randomUUID().slice(0, 8) : null,
    };
    this.#restoredFrom = found?.restoredFrom;
    this.#watch = this.#newWatch();
    if (own !== undefined) this.#find(own.place, own.name);
    const restore = readPendingRestore(given.dataDir);
    // A consent is bound to the floor that it was given for.
    this.#announce(restore && agreed === undefined ? withCurrentFloor(restore) : restore);
  }

  #newWatch(): PeerWatch {
    const { certs } = this.#given;
    return new PeerWatch({
      loop: THREAD_LOOP,
      join: [...this.#places.keys()],
      addresses: {},
      ask: askPeerWith(certs === undefined ? undefined : new Certificates(certs)),
      self: () => {
        const { name, place, restore } = this.#self;
        const restoredFrom = restore?.cluster ?? this.#restoredFrom ?? null;
        return { cluster: null, name, place, restoredFrom, members: [] };
      },
    });
  }

  /**
   * Whether this server may create a cluster. Another cluster may count it as a member, for example
   * if it has lost its disk. That cluster's servers keep asking for it, so it listens for them.
   */
  #mayCreate(): boolean {
    const { conflict } = this.#watch;
    if (conflict !== undefined) this.#reportWaiting(`not creating a cluster: ${conflict}`);
    return conflict === undefined && performance.now() >= this.#listeningSince + LISTEN_MS;
  }

  async run(): Promise<FoundCluster> {
    const { signal } = this.#given;
    const answerer: Answerer = async (question) => {
      const { type } = question;
      if (type === 'join') throw new Error('it is still starting');
      if (type === LOCATE) return this.#watch.answer(question);
      if (type === RESTORE_QUESTION) return answerRestoreQuestion(this.#given.dataDir, question);
      return this.#self;
    };
    const listener = await openBootstrapListener(
      this.#transport,
      listenPlace(this.#given),
      answerer,
    ).catch((cause: unknown) => {
      const message = `${messageOf(cause)}; choose another with --peer-port`;
      throw new ConclaveError('LISTEN', message, { cause });
    });
    this.#listeningSince = performance.now();
    this.#watch.wake();
    try {
      for (;;) {
        signal?.throwIfAborted();
        const replies = await this.#ask();
        const hasStore = this.#self.cluster !== null;
        const membership = hasStore ? this.#alone(replies) : await this.#step(replies);
        if (membership !== undefined) return membership;
        await sleep(AGAIN_MS, { signal });
      }
    } finally {
      this.#watch.close();
      listener.close();
    }
  }

  /** Queries all addresses in parallel. */
  async #ask(): Promise<ReadonlyMap<string, PeerReply>> {
    this.#askedAt = performance.now();
    const replies = await introductionsAt(this.#transport, this.#places);
    const own = [...replies].find(([, it]) => {
      return !('failure' in it) && it.instance === this.#self.instance;
    });
    if (own !== undefined && this.#self.place === null) {
      const [place] = own;
      this.#find(place, this.#given.name ?? nameOf(this.#places.get(place) as Place));
    }
    return replies;
  }

  /** A server that already has a store becomes the only member of a new cluster. */
  #alone(replies: ReadonlyMap<string, PeerReply>): FoundCluster | undefined {
    const { cluster, instance } = this.#self;
    for (const [place, it] of replies) {
      if ('failure' in it || it.instance === instance || it.cluster === null) continue;
      const { dataDir } = this.#given;
      const remedy = 'to join another cluster, start this server with an empty data directory';
      throw usage(`${dataDir} already has a store, and so does ${place}: ${remedy}`);
    }
    const own = this.#own();
    return this.#mayCreate() ? this.#write(cluster as string, [own], true) : undefined;
  }

  /** This server's identity, even if `--join` does not list it. Throws `USAGE`. */
  #own(): Member {
    const { peerPort = PEER_PORT, certs, advertise, name: given } = this.#given;
    if (this.#self.place === null) {
      const host = isOnOneMachine(this.#given) ? LOOPBACK : hostname();
      const place =
        advertise === undefined ? { host, port: peerPort } : parsePlace(advertise, peerPort);
      if (certs !== undefined) assertNamed(certs, place.host);
      this.#find(placeText(place), given ?? nameOf(place));
    }
    const { name, place, disk } = this.#self;
    return { name: name as string, place: place as string, disk };
  }

  /** Records this server's address, name and disk id. Throws the errors of `IdentityFile`. */
  #find(place: string, name: string): void {
    const disk = new IdentityFile(this.#given.dataDir, name).identity.id;
    this.#self = { ...this.#self, place, name, disk };
  }

  /** Acts on one round of replies. Returns undefined if another round is needed. */
  async #step(replies: ReadonlyMap<string, PeerReply>): Promise<FoundCluster | undefined> {
    const problem = whyIncompatible(this.#self, replies, ({ cluster }) => cluster !== null);
    if (problem !== undefined) throw usage(problem);
    if (this.#given.isRestoreExclusive) this.#assertNoOtherData(replies);
    const offer = restoreToAdopt(this.#self, replies);
    if (offer !== undefined) return this.#adopt(offer.place, offer.restore as PendingRestore);
    const checked = [...replies].map(
      ([at, it]) => [at, withVersionChecked(this.#self, it)] as const,
    );
    const decision = decide(this.#self, new Map(checked), clusterOf);
    switch (decision.type) {
      case 'wait':
        this.#reportWaiting(`waiting for other servers: ${decision.reasons.join('; ')}`);
        return undefined;
      case 'agree':
        // The last server to agree lets all of them start, so each checks before it agrees.
        if (this.#self.consent === null && !this.#mayCreate()) return undefined;
        this.#write(decision.cluster, decision.founders, false);
        this.#self = { ...this.#self, consent: decision.cluster };
        return undefined;
      case 'found':
        return this.#write(decision.cluster, decision.founders, true);
      case 'join':
        return await this.#join(decision.cluster, decision.place);
    }
  }

  #assertNoOtherData(replies: ReadonlyMap<string, PeerReply>): void {
    const own = this.#self.restore?.checksum;
    for (const [place, reply] of replies) {
      const its = 'failure' in reply ? undefined : reply.restore?.checksum;
      if (own === undefined || its === undefined || own === its) continue;
      const remedy =
        "keep the directory whose 'actors' folder has the latest data, and give the other " +
        'servers empty ones';
      throw usage(`${this.#given.dataDir} has data, and ${place} has other data: ${remedy}`);
    }
  }

  /** Takes over a peer's pending restore, and copies the backup unless this server has it. */
  async #adopt(from: string, restore: PendingRestore): Promise<undefined> {
    const { dataDir, workload, shards, signal, warn } = this.#given;
    assertRestoreFits(dataDir, restore, { content: workload?.content, shards });
    const isCopy = this.#self.restore === undefined;
    if (isCopy) {
      if (!this.#hasCopied) warn(`copying the initial data from ${from}`);
      this.#hasCopied = true;
      const place = this.#places.get(from) as Place;
      const ask = (question: object, ms: number) => askPlace(this.#transport, place, question, ms);
      try {
        await copyRestore(dataDir, restore, ask, signal);
      } catch (error) {
        this.#reportWaiting(`cannot copy the initial data from ${from}: ${messageOf(error)}`);
        return undefined;
      }
    }
    // The peer may have waited long for this server, so its floor may be out of date.
    this.#announce(isCopy ? withCurrentFloor(restore) : restore);
    return undefined;
  }

  #announce(restore: PendingRestore | undefined): void {
    if (restore === undefined) return;
    writePendingRestore(this.#given.dataDir, restore);
    const wishes = { ...this.#self.wishes, shards: restore.shards };
    this.#self = { ...this.#self, restore, wishes };
  }

  /**
   * Joins a running cluster. This server may have agreed to create that cluster, and the other
   * servers may then have started it first.
   */
  async #join(cluster: string, place: string): Promise<FoundCluster | undefined> {
    const { dataDir } = this.#given;
    const agreed = readClusterFile(dataDir);
    if (agreed?.cluster === cluster) return this.#write(cluster, agreed.members, true);
    const question = { type: 'join', ...this.#own() };
    try {
      const where = this.#places.get(place) as Place;
      const { layout } = await askPlace(this.#transport, where, question, JOIN_MS);
      const joined = layout as StoreLayout;
      writeStoreLayout(dataDir, joined, {
        server: question.name,
        stored: readStoreLayout(dataDir),
      });
      return this.#write(cluster, (joined.servers ?? []) as readonly Member[], true);
    } catch (error) {
      this.#reportWaiting(`cannot join through ${place} yet: ${messageOf(error)}`);
      return undefined;
    }
  }

  #write(cluster: string, members: readonly Member[], isMember: boolean): FoundCluster {
    const { dataDir, certs } = this.#given;
    const { name, place } = this.#own();
    const whereabouts = { place, join: this.#self.list, addresses: {}, mayBeOutdated: false };
    const membership = { cluster, name, members, whereabouts, certs: certs && resolve(certs) };
    writeClusterFile(dataDir, membership, isMember);
    return membership;
  }

  /** Reports a reason for waiting only if it persists, so that a normal start prints nothing. */
  #reportWaiting(message: string): void {
    if (message !== this.#waiting.message) this.#waiting = { message, since: this.#askedAt };
    if (message === this.#reported || performance.now() < this.#waiting.since + REPORT_AFTER_MS)
      return;
    this.#reported = message;
    this.#given.warn(message);
  }
}
