/**
 * Exchanges identity reports with the other servers, and enforces the rules of `rules.ts`. It
 * decides at which address each member may be contacted, and whether this server is in conflict
 * with another cluster. The simulator runs this class unchanged.
 *
 * The watch is idle while every member is connected and every `--join` address has answered.
 *
 * A copy from before the cluster grew may not know its peers at all, and could serve alone. It
 * stops when a member that it does not know reports a newer layout than its own controller has.
 */
import type { StoreServer } from '../../../machines/topology/layout.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import {
  conflictWith,
  type IdentityReport,
  LOCATE,
  reportIn,
  type Support,
  whyOldCopy,
} from './rules.js';

/** An unreachable member is asked at this interval, and the other addresses half as often. */
const ASK_MS = 500;
/** A server that has listened for this long has been asked by every cluster that misses it. */
export const LISTEN_MS = 1_000;
export const QUESTION_TIMEOUT_MS = 2_000;
/** An older result says nothing about an address. */
const RESULT_AGE_MS_MAX = 2 * QUESTION_TIMEOUT_MS;

type Message = Readonly<Record<string, unknown>>;
type Member = Pick<StoreServer, 'name' | 'place'>;

interface WatchedServer
  extends Pick<IdentityReport, 'cluster' | 'name' | 'place' | 'restoredFrom'> {
  /** The other members, with their addresses in the layout. */
  readonly members: readonly Member[];
  readonly hasServed?: boolean;
  /** See `IdentityReport.layout`. */
  readonly layout?: number | undefined;
  /** The server's disk identity; see `ServerIdentity`. */
  readonly identity?: unknown;
}

/** The parts of a watch that need a running store. */
interface WatchedConnections {
  isConnected(server: string): boolean;
  /** Whether the handshake would accept a member that presents this disk identity. */
  acceptsDisk(server: string, identity: unknown): boolean;
  /** Called when a member has answered at an address that is new to this watch. */
  found(member: Member, address: string): void;
  /**
   * Fetches the number of the controller's newest layout, or undefined if the controller does not
   * answer. This server's own layout may stay older, for example because its disk is full.
   */
  fetchLayoutNumber(done: (number: number | undefined) => void): void;
}

export interface PeerWatchHost {
  readonly loop: Pick<EventLoop, 'after' | 'cancel' | 'elapsedMs'>;
  readonly join: readonly string[];
  /** The addresses that were learned in earlier runs; see `Whereabouts.addresses`. */
  readonly addresses: Readonly<Record<string, string>>;
  /** See `Whereabouts.movedFrom`. */
  readonly movedFrom?: string | undefined;
  self(): WatchedServer;
  /** `done` receives undefined if there is no answer within `QUESTION_TIMEOUT_MS`. */
  ask(address: string, question: object, done: (answer: Message | undefined) => void): void;
  /** Called when a conflict begins, changes or ends. */
  onConflict?(reason: string | undefined): void;
  readonly connections?: WatchedConnections;
  /** Default: `conflictWith`. The simulator injects bugs here. */
  readonly rule?: typeof conflictWith;
}

interface Result {
  readonly atMs: number;
  readonly answer: Message | undefined;
}

interface Rival {
  readonly address: string;
  readonly report: IdentityReport;
}

export class PeerWatch {
  readonly #host: PeerWatchHost;
  /** The address that has been learned for each member. */
  readonly #addresses: Map<string, string>;
  readonly #asking = new Set<string>();
  readonly #results = new Map<string, Result>();
  /** The `--join` addresses at which this cluster has answered. */
  readonly #settled = new Set<string>();
  /** The servers that this one yields to. One that falls silent stays, as it may still serve. */
  readonly #rivals = new Map<string, Rival>();
  /** Set, until the next start, once this server is known to be an old copy. */
  #oldCopy: string | undefined;
  #conflict: string | undefined;
  #timer: Timer | undefined;
  #tickCount = 0;
  #isClosed = false;

  constructor(host: PeerWatchHost) {
    this.#host = host;
    this.#addresses = new Map(Object.entries(host.addresses));
  }

  /** The reason why this server must not serve, or undefined. */
  get conflict(): string | undefined {
    return this.#conflict;
  }

  /** Whether a question is in flight. */
  get isAsking(): boolean {
    return this.#asking.size > 0;
  }

  /** The address at which a member may be contacted. Undefined if none is known yet. */
  addressOf({ name, place }: Member): string | undefined {
    return this.#addresses.get(name) ?? (this.#host.join.includes(place) ? place : undefined);
  }

  /** Call when a member has itself sent its address, which is used if no other is known. */
  announced(member: Member): void {
    if (this.addressOf(member) === undefined) this.#adopt(member, member.place);
  }

  /** Call when a member has been removed. Its name may return at another address. */
  forget(server: string): void {
    this.#addresses.delete(server);
  }

  /** The addresses at which servers of this cluster can be asked for their layout. */
  get contacts(): readonly string[] {
    const known = this.#host.self().members.flatMap((it) => this.addressOf(it) ?? []);
    return [...new Set([...known, ...this.#answersOfCluster().map(([address]) => address)])];
  }

  /**
   * The `--join` addresses that may belong to members which this server's layout lacks, or to the
   * original of this server.
   */
  get unknownAddresses(): readonly string[] {
    const { cluster, place, members } = this.#host.self();
    return this.#others(this.#host.join).filter((address) => {
      const answer = this.#results.get(address)?.answer;
      if (answer === undefined) {
        const isVacated = address === this.#host.movedFrom && this.#results.has(address);
        return members.length === 0 && !isVacated;
      }
      const isKnown = answer['place'] === place || members.some((it) => it.name === answer['name']);
      return answer['cluster'] === cluster && !isKnown;
    });
  }

  /** Starts asking after a delay. Call it again when the members or their connections change. */
  wake(delayMs = ASK_MS): void {
    if (this.#isClosed) return;
    this.#timer ??= this.#host.loop.after(delayMs, () => this.#tick());
  }

  close(): void {
    this.#isClosed = true;
    this.#host.loop.cancel(this.#timer);
  }

  /** Answers another server's question. */
  answer(question: Message): object {
    const { cluster, name, members } = this.#host.self();
    const report = reportIn(question, name);
    const address = report.place ?? '';
    const caller = this.#missing().find((it) => it.name === report.name);
    if (report.cluster === cluster && caller !== undefined) {
      if (address === caller.place) this.announced(caller);
      this.#hint(address);
    }
    this.#compare(`from ${address}`, { address, report });
    this.#checkForOldCopy(address, report);
    const connected = members
      .filter((it) => this.#host.connections?.isConnected(it.name))
      .map((it) => [it.name, this.addressOf(it)]);
    return { ...this.#message(address), connected: Object.fromEntries(connected) };
  }

  #message(address: string): object {
    return { type: LOCATE, ...this.#reportTo(address), identity: this.#host.self().identity };
  }

  #reportTo(address: string): IdentityReport {
    const {
      cluster,
      name,
      place,
      restoredFrom,
      members,
      hasServed,
      layout = 0,
    } = this.#host.self();
    const expects = members.find((it) => this.addressOf(it) === address)?.name ?? null;
    const hasMajority = 2 * (1 + this.#runningCount()) > 1 + members.length;
    const support: Support = hasMajority ? (hasServed === true ? 2 : 1) : 0;
    const lists = this.#host.join.includes(address);
    return { cluster, name, place, restoredFrom, expects, lists, support, layout };
  }

  /** The number of other members that are connected or answer. */
  #runningCount(): number {
    const answering = this.#answersOfCluster().map(([, answer]) => answer['name']);
    const silent = this.#missing().filter(({ name }) => !answering.includes(name));
    return this.#host.self().members.length - silent.length;
  }

  /** Whether a member has recently answered a question, although it may not be connected. */
  answers(server: string): boolean {
    return this.#answersOfCluster().some(([, { name }]) => name === server);
  }

  #missing(): readonly Member[] {
    const { connections } = this.#host;
    return this.#host.self().members.filter(({ name }) => connections?.isConnected(name) !== true);
  }

  #others(addresses: Iterable<string>): readonly string[] {
    const { place } = this.#host.self();
    return [...new Set(addresses)].filter((it) => it !== place);
  }

  #recent(address: string): Result | undefined {
    const result = this.#results.get(address);
    const oldestMs = this.#host.loop.elapsedMs() - RESULT_AGE_MS_MAX;
    return result !== undefined && result.atMs >= oldestMs ? result : undefined;
  }

  #answersOfCluster(): readonly (readonly [address: string, answer: Message])[] {
    const { cluster } = this.#host.self();
    return [...this.#results.keys()].flatMap((address) => {
      const answer = this.#recent(address)?.answer;
      return cluster !== null && answer?.['cluster'] === cluster ? [[address, answer]] : [];
    });
  }

  #tick(): void {
    this.#timer = undefined;
    const { join } = this.#host;
    const addressesOf = (list: readonly Member[]) => list.flatMap((it) => this.addressOf(it) ?? []);
    const [{ members }, missing] = [this.#host.self(), this.#missing()];
    const wanted = this.#others(
      missing.length > 0
        ? [...addressesOf(members), ...join]
        : join.filter((it) => !this.#settled.has(it) && !addressesOf(members).includes(it)),
    );
    const isFullRound = this.#tickCount++ % 2 === 0;
    for (const address of isFullRound ? wanted : this.#others(addressesOf(missing))) {
      this.#ask(address);
    }
    for (const address of this.#results.keys()) {
      if (!join.includes(address) && !this.#recent(address)) this.#results.delete(address);
    }
    if (wanted.length > 0 || missing.length > 0) this.wake();
    else this.#tickCount = 0;
  }

  /** Asks an address that a member has reported, unless it has just been asked. */
  #hint(address: string): void {
    if (this.#host.connections === undefined || address === this.#host.self().place) return;
    const result = this.#recent(address);
    const isFresh = result !== undefined && result.atMs > this.#host.loop.elapsedMs() - ASK_MS;
    if (!isFresh) this.#ask(address);
  }

  #ask(address: string): void {
    if (this.#asking.has(address) || this.#isClosed) return;
    this.#asking.add(address);
    this.#host.ask(address, this.#message(address), (answer) => {
      this.#asking.delete(address);
      if (this.#isClosed) return;
      this.#results.set(address, { atMs: this.#host.loop.elapsedMs(), answer });
      if (answer !== undefined) this.#receive(address, answer);
      for (const member of this.#missing()) this.#follow(member);
    });
  }

  #receive(address: string, answer: Message): void {
    const report = reportIn(answer, null);
    const { cluster } = this.#host.self();
    for (const [key, rival] of this.#rivals) {
      const isReplaced = rival.address === address && rival.report.cluster !== report.cluster;
      if (isReplaced) this.#rivals.delete(key);
    }
    this.#compare(`at ${address}`, { address, report });
    if (report.cluster !== cluster || cluster === null) return;
    this.#settled.add(address);
    // A diverged copy of this cluster has the same id, but its addresses lead to other copies.
    if (answer['identity'] !== undefined && !this.#hasKnownDisk(answer)) return;
    const reported: Message = {
      ...(answer['connected'] as Message),
      [`${report.name}`]: report.place,
    };
    for (const { name } of this.#missing()) {
      if (typeof reported[name] === 'string') this.#hint(reported[name]);
    }
  }

  #hasKnownDisk({ name, identity }: Message): boolean {
    return this.#host.connections?.acceptsDisk(String(name), identity) === true;
  }

  /** Records a report, and applies the rule to all rivals with this server's current support. */
  #compare(key: string, reporter: Rival): void {
    const { rule = conflictWith } = this.#host;
    this.#rivals.set(key, reporter);
    const isAlone = this.#runningCount() === 0;
    let conflict = this.#oldCopy;
    for (const [key, { address, report }] of this.#rivals) {
      const reason = rule(this.#reportTo(address), report, isAlone);
      if (reason === undefined) this.#rivals.delete(key);
      conflict ??= reason;
    }
    if (conflict === this.#conflict || this.#isClosed) return;
    this.#conflict = conflict;
    this.#host.onConflict?.(conflict);
  }

  /**
   * An unknown member with a newer layout has usually just joined. If this server's own controller
   * does not have that layout either, its replicas form a majority of old copies. Only the
   * controller's answer is evidence: the server may merely have failed to store the layout.
   */
  #checkForOldCopy(address: string, report: IdentityReport): void {
    const { members, layout: stored = 0 } = this.#host.self();
    const reasonAt = (layout: number) => whyOldCopy({ ...this.#reportTo(address), layout }, report);
    if (members.some(({ name }) => name === report.name) || reasonAt(stored) === undefined) return;
    const decide = (newest: number | undefined): void => {
      if (newest === undefined || this.#isClosed) return;
      this.#oldCopy ??= reasonAt(newest);
      this.#compare(`from ${address}`, { address, report });
    };
    // The only member of a cluster stores each layout before another server can learn it.
    if (members.length === 0) decide(stored);
    else this.#host.connections?.fetchLayoutNumber(decide);
  }

  /** Adopts the address at which a missing member has answered. */
  #follow(member: Member): void {
    if (this.#host.connections === undefined || this.#mayBeAtItsAddress(member)) return;
    const matches = this.#answersOfCluster().filter(([address, answer]) => {
      // A server that is still starting sends no disk identity.
      const isPlausible = address === member.place || this.#hasKnownDisk(answer);
      return answer['name'] === member.name && isPlausible;
    });
    // An address that the member does not call its own may be that of a load balancer.
    const own = matches.find(([address, answer]) => answer['place'] === address);
    const [address] = own ?? (this.isAsking ? undefined : matches[0]) ?? [];
    if (address !== undefined) this.#adopt(member, address);
  }

  #adopt(member: Member, address: string): void {
    this.#addresses.set(member.name, address);
    this.#host.connections?.found(member, address);
  }

  /**
   * A member has not moved if it still answers at its address, or if another member is connected
   * to it there. Any other server with its name is then a copy.
   */
  #mayBeAtItsAddress(member: Member): boolean {
    const address = this.addressOf(member);
    // This server may have taken over the member's address.
    if (address === undefined || address === this.#host.self().place) return false;
    if (this.#recent(address) === undefined) return true;
    return this.#answersOfCluster().some(([at, { name, connected }]) => {
      const reported = (connected as Message | undefined)?.[member.name];
      return reported === address || (at === address && name === member.name);
    });
  }
}
