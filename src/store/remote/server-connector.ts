/**
 * Keeps a remote client connected. It dials the servers one after another, checks each welcome, and
 * dials again whenever the pool is empty, is silent or cannot serve every group.
 *
 * If a handshake takes 1 s, the client also dials the next server. If an alias and a member's
 * address lead to the same IP address and port, the client closes the later connection before its
 * TLS handshake.
 *
 * After a move, and when the status reports an election, a waiting client probes the replicas at
 * once, and a watcher subscribes again.
 */
import type { ClientRole } from '../../../actors/client-address.js';
import { parsePlace, placeText } from '../../runtime/gateway/place.js';
import type { Place, Transport } from '../../runtime/gateway/transport.js';
import { onAbort } from '../../runtime/support/aborted.js';
import { otherContent } from '../../runtime/support/content-kinds.js';
import { ConclaveError, hasCode, messageOf } from '../../runtime/support/errors.js';
import type { EventLoop, Timer } from '../../runtime/support/event-loop.js';
import { CLIENT_PROTOCOL, type Welcome } from './client-protocol.js';
import type { RemotePorts } from './remote-ports.js';
import { type ForeignServer, whyReplaced } from './replaced-cluster.js';
import { type Handshake, ServerConnection, type ServerListener } from './server-connection.js';
import { mayBeBalancer, type PooledServer, ServerPool } from './server-pool.js';
import { SpareDialler } from './spare-dialler.js';

const BACKOFF_MS = { min: 20, max: 500 };
/** The longest backoff of a client that has a connection, and looks for a better one. */
const SEARCH_MS = 3_000;
/** How often a round dials a load balancer again after a stalled handshake. */
const BALANCER_RETRIES = 2;
/**
 * How often the client dials a load balancer again at once, if it has led to a server of the pool
 * and another server is known to serve more. After that, the client uses backoff.
 */
const BALANCER_REPEATS = 8;
/** A member that accepts no TCP connection within this time may be hidden by a load balancer. */
const HIDDEN_MEMBER_MS = 100;
const DUPLICATE = 'the client already has a connection to that server';

/** A server to try. Only an attach port has a `token` and a `proof`. */
export interface Candidate extends Place {
  readonly token?: string;
  readonly proof?: string;
}

export interface ConnectorOptions {
  readonly content: string;
  readonly role: ClientRole;
  readonly transport: Pick<Transport, 'dial'>;
  /** The servers for one round of attempts, in order. `members` are the last known addresses. */
  candidates(members: readonly string[]): readonly Candidate[];
}

/** `status` receives only the status of the pool's primary server. */
interface ConnectorOwner extends Omit<ServerListener, 'ended' | 'silenceChanged'> {
  /** The client has a new connection, or a group has a new leader. */
  rerouted(): void;
  /** Whether the client needs a spare connection. */
  holdsLease(): boolean;
  /** No server is reachable. The owner may start one in this process, and must then call `done`. */
  takeOver(done: (hasStarted: boolean) => void): void;
  /** The client can never use the store again. */
  failed(error: unknown): void;
}

/**
 * One attempt at each unconnected server, until one accepts. The next attempt starts when the
 * previous one fails or stalls.
 */
interface DialRound {
  /** The addresses of all candidates, connected or not. */
  readonly places: readonly string[];
  untried: Candidate[];
  balancerRetries: number;
  readonly failures: { readonly place: string; readonly error: unknown }[];
  readonly foreign: ForeignServer[];
  /** The connections that wait for their welcome. */
  readonly handshakes: Set<ServerConnection>;
  done(failure?: ConclaveError): void;
}

export class ServerConnector {
  readonly pool = new ServerPool();
  readonly spares: SpareDialler;
  /** Set by the first connection, before the store is used. */
  welcome!: Welcome;
  readonly #options: ConnectorOptions;
  readonly #ports: RemotePorts;
  readonly #owner: ConnectorOwner;
  /** Proves to each server that this is the same client. */
  readonly #secret: string;
  /** While `waiting`, the next round starts when `#timer` fires or the pool becomes worse. */
  #stage: 'waiting' | 'dialling' | 'takingOver' | 'closed' = 'waiting';
  #round: DialRound | undefined;
  #timer: Timer | undefined;
  /** Whether the pool has lost a server or a group since the last round began. */
  #hasDegraded = false;
  /** The rest of `BALANCER_REPEATS` since the pool last became worse. */
  #balancerRepeats = BALANCER_REPEATS;
  /** Describes the time since the client last made a connection, or needed none. */
  #outage = { rounds: 0, hasWarned: false };
  /** The addresses that have failed since they last accepted the client, the latest one last. */
  #failedPlaces: readonly string[] = [];
  #members: readonly string[] = [];
  /** Whether the client has last reached a server at that server's own address. */
  #usesMemberAddresses = false;

  constructor(options: ConnectorOptions, ports: RemotePorts, owner: ConnectorOwner) {
    this.#options = options;
    this.#ports = ports;
    this.#owner = owner;
    this.#secret = ports.newSecret();
    this.spares = new SpareDialler(this.pool, ports.loop, {
      // An attached process can reach only the owner of its directory.
      holdsLease: () => this.welcome.proof === '' && owner.holdsLease(),
      candidates: () => this.#failedLast(options.candidates(this.#members)),
      dial: (place, done) => this.#dialSpare(place, done),
    });
  }

  /** Starts a round; see `RemoteStore.connect`. */
  connect(done: DialRound['done']): void {
    this.#stage = 'dialling';
    this.#hasDegraded = false;
    const candidates = this.#options.candidates(this.#members);
    const places = candidates.map(placeText);
    this.#failedPlaces = this.#failedPlaces.filter((it) => places.includes(it));
    const untried = this.#failedLast(candidates).filter((it) => !this.pool.has(placeText(it)));
    const round: DialRound = {
      places,
      untried,
      balancerRetries: BALANCER_RETRIES,
      failures: [],
      foreign: [],
      handshakes: new Set(),
      done,
    };
    this.#round = round;
    if (!this.#usesMemberAddresses && !this.#mayBeBalancer(untried[0])) {
      this.#timer = this.#ports.loop.after(HIDDEN_MEMBER_MS, () => this.#dialBalancer(round));
    }
    this.#dialNext(round);
  }

  /** Like `connect`, with a promise. The signal makes the round fail. */
  connectUntil(signal: AbortSignal | undefined): Promise<ConclaveError | undefined> {
    const round = new Promise<ConclaveError | undefined>((resolve) => this.connect(resolve));
    if (signal?.aborted) this.abortRound();
    return round.finally(onAbort(signal, () => this.abortRound()));
  }

  #failedLast(candidates: readonly Candidate[]): readonly Candidate[] {
    const rank = (it: Candidate): number => this.#failedPlaces.indexOf(placeText(it));
    return candidates.toSorted((a, b) => rank(a) - rank(b));
  }

  #mayBeBalancer(candidate: Candidate | undefined): boolean {
    return candidate !== undefined && mayBeBalancer(this.#members, placeText(candidate));
  }

  /**
   * A round starts with a member if the balancer's address has failed, because that address may be
   * just another name of the failed server. Dialling both at once could reach one server twice.
   */
  #dialBalancer(round: DialRound): void {
    if ([...round.handshakes].some(({ endpoint }) => endpoint !== '')) return;
    this.#preferBalancer(round);
    if (this.#mayBeBalancer(round.untried[0])) this.#dialNext(round);
  }

  /** Makes a load balancer the next candidate, if the round has one left. */
  #preferBalancer({ untried }: DialRound): void {
    const at = untried.findIndex((it) => this.#mayBeBalancer(it));
    if (at >= 0) untried.unshift(...untried.splice(at, 1));
  }

  /** A load balancer has led to a server of the pool. Another attempt may reach a better server. */
  #repeatBalancer(round: DialRound, candidate: Candidate): void {
    const { loop } = this.#ports;
    if (this.pool.hasConfirmedRoute && this.#balancerRepeats-- > 0) {
      round.untried.unshift(candidate);
    } else if (this.pool.needsRoute) {
      // The next round may be too late for a lease: hidden members keep this one open for seconds.
      loop.cancel(this.#timer);
      this.#timer = loop.after(backoffMs(this.#outage.rounds++, loop, SEARCH_MS), () => {
        round.untried.push(candidate);
        this.#dialBalancer(round);
      });
    }
  }

  /** A load balancer may have chosen a frozen server. Its other addresses are tried first. */
  #retryIfBalancer(round: DialRound, candidate: Candidate, { endpoint }: ServerConnection): void {
    const members = this.#members;
    if (round.balancerRetries === 0 || round.untried.some((it) => this.#mayBeBalancer(it))) return;
    // With as many other addresses as there are members, each address leads to one server.
    const aliases = round.places.filter((it) => !members.includes(it));
    if (aliases.length >= members.length) return;
    if (!mayBeBalancer(members, placeText(candidate), endpoint)) return;
    round.balancerRetries--;
    round.untried.unshift(candidate);
  }

  /**
   * Whether the client has also reached this endpoint by the member's address or by an alias. Two
   * members, or two aliases, can share the endpoint of a proxy that routes by host name.
   */
  #isDuplicate(round: DialRound, { place, endpoint }: ServerConnection): boolean {
    const isMember = (address: string): boolean => this.#members.includes(address);
    return [...round.handshakes, ...this.pool.connections].some((other) => {
      return other.endpoint === endpoint && isMember(other.place) !== isMember(place);
    });
  }

  /** Makes the current round fail now. */
  abortRound(): void {
    if (this.#round === undefined) return;
    this.#round.untried = [];
    for (const it of [...this.#round.handshakes]) it.close('it did not answer in time');
  }

  close(): void {
    this.#stage = 'closed';
    this.#ports.loop.cancel(this.#timer);
    this.abortRound();
    this.spares.close();
    this.pool.close();
  }

  #dialNext(round: DialRound): void {
    const candidate = round.untried.shift();
    if (candidate !== undefined) this.#dial(round, candidate);
    else if (round.handshakes.size === 0)
      this.#endRound(round, failureOf(round, this.#options.content));
  }

  #dial(round: DialRound, candidate: Candidate): void {
    const { transport } = this.#options;
    const { token = '', proof = '' } = candidate;
    const place = placeText(candidate);
    const tryNext = (): void => {
      if (round !== this.#round) return;
      // The client itself ends the attempts that it no longer needs.
      if (!this.pool.isSufficient) this.#recordFailure(place);
      this.#dialNext(round);
    };
    const failed = (error: unknown): void => {
      round.failures.push({ place, error });
      tryNext();
    };
    const { loop } = this.#ports;
    try {
      const connection: ServerConnection = new ServerConnection(transport, candidate, loop, {
        hello: this.#hello({ token, isSpare: false }),
        reached: (): void => {
          if (this.#isDuplicate(round, connection)) connection.close(DUPLICATE);
        },
        welcomed: (welcome, status): void => {
          if (welcome.proof !== proof) connection.close('it does not own the data directory');
          else if (status.member !== '' && this.pool.hasAnswering(status.member)) {
            this.#repeatBalancer(round, candidate);
            connection.close(DUPLICATE);
          } else this.#checkWelcome(round, { place, connection, status }, welcome);
        },
        stalled: () => {
          // A transparent proxy accepts TCP connections even for members that it cannot reach.
          const mayBeHidden = !this.#usesMemberAddresses && this.#members.includes(place);
          if (mayBeHidden) this.#preferBalancer(round);
          else this.#retryIfBalancer(round, candidate, connection);
          tryNext();
        },
        failed: (error) => {
          round.handshakes.delete(connection);
          failed(error);
        },
      });
      round.handshakes.add(connection);
    } catch (error) {
      failed(error);
    }
  }

  #dialSpare(candidate: Place, done: () => void): ServerConnection {
    const { transport } = this.#options;
    const { loop } = this.#ports;
    const connection: ServerConnection = new ServerConnection(transport, candidate, loop, {
      hello: this.#hello({ token: '', isSpare: true }),
      reached: () => {},
      welcomed: ({ cluster }, status): void => {
        if (cluster === this.welcome.cluster && !this.pool.hasAnswering(status.member)) {
          this.#use({ place: connection.place, connection, status });
          this.#forgetFailure(connection.place);
          // The client's server may have failed during this handshake.
          if (this.pool.isSufficient) this.abortRound();
          done();
        } else connection.close();
      },
      // A load balancer may hide this member. A server that has accepted TCP may only be busy.
      stalled: () => {
        if (connection.endpoint === '' && this.pool.isSufficient) connection.close();
      },
      failed: done,
    });
    return connection;
  }

  #hello(fields: Pick<Handshake['hello'], 'token' | 'isSpare'>): Handshake['hello'] {
    const { role } = this.#options;
    const secret = this.#secret;
    return { protocol: CLIENT_PROTOCOL, role, secret, routesByGroup: true, ...fields };
  }

  #recordFailure(place: string): void {
    this.#failedPlaces = [...this.#failedPlaces.filter((it) => it !== place), place];
  }

  #forgetFailure(place: string): void {
    this.#failedPlaces = this.#failedPlaces.filter((it) => it !== place);
  }

  #checkWelcome(round: DialRound, server: PooledServer, welcome: Welcome): void {
    const { place, connection, status } = server;
    const { cluster, content } = welcome;
    if (cluster !== (this.welcome?.cluster ?? cluster)) {
      round.foreign.push({ place, cluster, restoredFrom: status.restoredFrom });
      connection.close(`it belongs to cluster ${cluster}, not ${this.welcome.cluster}`, true);
    } else if (content !== this.#options.content) connection.close(otherContent(content), true);
    else {
      this.welcome = welcome;
      this.#usesMemberAddresses = status.members.includes(place);
      this.#outage = { rounds: 0, hasWarned: false };
      round.handshakes.delete(connection);
      this.#use(server);
      this.#forgetFailure(place);
      this.#endRound(round, undefined);
      this.#stayConnected();
    }
  }

  #endRound(round: DialRound, failure: ConclaveError | undefined): void {
    this.#round = undefined;
    this.#ports.loop.cancel(this.#timer);
    for (const connection of [...round.handshakes]) connection.close();
    const reason = this.#whyReplaced(round);
    if (reason !== undefined) this.#fail(new ConclaveError('REFUSED', reason));
    if (this.#stage === 'dialling') this.#stage = 'waiting';
    round.done(failure);
  }

  #whyReplaced({ places, foreign }: DialRound): string | undefined {
    if (foreign.length === 0 || this.pool.primary !== undefined) return undefined;
    // Behind NAT, the servers' own addresses may lead to unrelated machines.
    const given = places.filter((it) => !this.#members.includes(it));
    const own = this.#usesMemberAddresses ? this.#members : given;
    return whyReplaced(this.welcome.cluster, own, foreign);
  }

  #use(server: PooledServer): void {
    const { place, connection } = server;
    connection.listener = {
      status: (status) => {
        const before = server.status;
        server.status = status;
        this.#serverChanged(server);
        if (server === this.pool.spare) return;
        if (status.elections !== before.elections) this.#owner.rerouted();
        const hasLostGroup = status.unservedNodes.length > before.unservedNodes.length;
        if (!hasLostGroup && (before.mayPeerServeMore || !status.mayPeerServeMore)) return;
        this.#recordFailure(place);
        this.#degraded();
      },
      silenceChanged: () => {
        this.#serverChanged(server);
        if (connection.isSilent) {
          this.#recordFailure(place);
          this.#degraded();
        } else this.#forgetFailure(place);
      },
      notified: (ticket) => this.#owner.notified(ticket),
      frame: (payload) => this.#owner.frame?.(payload),
      expectsNotifications: () => server !== this.pool.spare && this.#owner.expectsNotifications(),
      ended: (cause) => {
        const { member, members } = server.status;
        this.#recordFailure(member);
        // A load balancer that has closed a connection may be the client's only way to a server.
        if (connection.isSilent || members.includes(place)) this.#recordFailure(place);
        this.#changePool(() => this.pool.remove(server));
        // The client would send the refused request again, to every server.
        if (cause.code === 'REFUSED') this.#fail(cause);
        else this.#degraded();
      },
    };
    this.#updatePool(server);
    if (server !== this.pool.spare) this.#owner.rerouted();
  }

  /** Reports a move to the spare like a new connection. */
  #changePool(change: () => void): void {
    const { spare } = this.pool;
    change();
    this.spares.check();
    if (spare && this.pool.connections.includes(spare.connection)) this.#owner.rerouted();
  }

  #updatePool(server: PooledServer): void {
    this.#changePool(() => this.pool.update(server));
    if (server !== this.pool.primary) return;
    this.#members = server.status.members;
    this.#owner.status(server.status);
  }

  #serverChanged(server: PooledServer): void {
    this.#updatePool(server);
    if (!this.pool.isSufficient) return;
    this.#outage.rounds = 0;
    this.abortRound();
  }

  #degraded(): void {
    this.#hasDegraded = true;
    this.#balancerRepeats = BALANCER_REPEATS;
    this.#stayConnected();
  }

  /** Starts a round if the pool needs another server. */
  #stayConnected(): void {
    if (this.#stage !== 'waiting') return;
    const { loop } = this.#ports;
    loop.cancel(this.#timer);
    if (this.pool.isSufficient) return;
    try {
      this.connect((failure) => {
        if (failure === undefined || this.#stage === 'closed') return;
        if (this.#hasDegraded || this.pool.isSufficient) this.#stayConnected();
        else if (this.pool.primary === undefined) this.#handleOutage(failure);
        else this.#retryAfter(backoffMs(this.#outage.rounds++, loop, SEARCH_MS));
      });
    } catch (error) {
      this.#fail(error);
    }
  }

  #handleOutage({ code, message }: ConclaveError): void {
    const outage = this.#outage;
    if (code === 'REFUSED' && !outage.hasWarned) this.#ports.warn(code, message);
    outage.hasWarned ||= code === 'REFUSED';
    this.#stage = 'takingOver';
    this.#owner.takeOver((hasStarted) => {
      if (this.#stage === 'closed') return;
      this.#stage = 'waiting';
      if (hasStarted) this.#stayConnected();
      else this.#retryAfter(backoffMs(outage.rounds++, this.#ports.loop));
    });
  }

  #retryAfter(delayMs: number): void {
    this.#timer = this.#ports.loop.after(delayMs, () => this.#stayConnected());
  }

  #fail(error: unknown): void {
    this.#stage = 'closed';
    this.#owner.failed(error);
  }
}

function failureOf({ failures, foreign }: DialRound, content: string): ConclaveError {
  const haveAllRefused = failures.every(({ error }) => hasCode(error, 'REFUSED'));
  const isRefused = foreign.length > 0 || (failures.length > 0 && haveAllRefused);
  const reasons = failures.map(({ place, error }) => `${place}: ${messageOf(error)}`);
  const subject = content === 'system' ? content : 'store';
  const message = `cannot connect to the ${subject} (${reasons.join('; ')})`;
  return new ConclaveError(isRefused ? 'REFUSED' : 'UNREACHABLE', message);
}

/** The candidates of a cluster's client: the given servers, and the allowed other members. */
export function clusterCandidates(
  given: readonly Place[],
  loop: EventLoop,
  isAllowed: (member: Place) => boolean,
): ConnectorOptions['candidates'] {
  // A random order spreads the clients over the servers, also those that leave a failed server.
  const shuffled = (list: readonly Place[]): readonly Place[] =>
    list
      .map((place) => ({ place, key: loop.random() }))
      .sort((a, b) => a.key - b.key)
      .map(({ place }) => place);
  return (members) => {
    // The given addresses come first: behind NAT, the client cannot reach the servers' own ones.
    const learned = members
      .map((it) => parsePlace(it))
      .filter((it) => isAllowed(it) && !given.some((place) => placeText(place) === placeText(it)));
    return [...shuffled(given), ...shuffled(learned)];
  };
}

/** The jitter keeps the clients of a failed server from returning all at once. */
export function backoffMs(round: number, loop: EventLoop, maxMs = BACKOFF_MS.max): number {
  const limitMs = Math.min(maxMs, BACKOFF_MS.min * 2 ** round);
  return (limitMs * (1 + randomFraction(loop))) / 2;
}

function randomFraction(loop: EventLoop): number {
  return loop.random() / 2 ** 32;
}
