/**
 * A group of numbered servers that a test can start, kill, connect and disconnect. It corresponds
 * to the labs' `config`. Subclasses add the checks for each service.
 */
import type { Address } from '../../../actors/ports.js';
import type { Prng } from '../../runtime/random/prng.js';
import type { LabNetwork } from './lab-network.js';
import { LabFailure, type LabStatus, type LabWorld, STRICTER, type Traffic } from './lab-world.js';
import { awaited, type Pending, type Script, sleep } from './script.js';

/** The labs' election timeout in milliseconds. Tests wait this long for the cluster to settle. */
export const ELECTION_MILLIS = 1000;
const LEADER_TRIES = 10;

export class LabCluster {
  readonly world: LabWorld;
  readonly net: LabNetwork;
  readonly names: readonly Address[];
  readonly #isConnected: boolean[];
  readonly #isAlive: boolean[];

  /** The servers run already, and are connected. */
  constructor(world: LabWorld, net: LabNetwork, names: readonly Address[]) {
    this.world = world;
    this.net = net;
    this.names = names;
    this.#isConnected = names.map(() => true);
    this.#isAlive = names.map(() => true);
    for (const name of names) net.add(name);
  }

  get servers(): number {
    return this.names.length;
  }

  get majority(): number {
    return Math.floor(this.servers / 2) + 1;
  }

  get random(): Prng {
    return this.world.random;
  }

  /** Throws where it is not counted. */
  get traffic(): Traffic {
    const { traffic } = this.world;
    if (traffic === undefined) throw new Error('calls are not counted in this world');
    return traffic;
  }

  /** All servers, by number. */
  all(): readonly number[] {
    return this.names.map((_, server) => server);
  }

  name(server: number): Address {
    return this.names[server] as Address;
  }

  /** The server `steps` behind that one, round and round. */
  after(server: number, steps = 1): number {
    return (server + steps) % this.servers;
  }

  // ---- what a tester says

  fail(reason: string): never {
    throw new LabFailure(reason);
  }

  expect(isTrue: boolean, reason: string): asserts isTrue {
    if (!isTrue) this.fail(reason);
  }

  /** Like `expect`, for a check that the course's tests do not make. */
  expectStricter(isTrue: boolean, reason: string): void {
    if (!isTrue && !this.world.isLenient) this.fail(reason + STRICTER);
  }

  equal<T>(found: T, wanted: T, what: string): void {
    if (found !== wanted) this.fail(`${what}: ${String(found)} instead of ${String(wanted)}`);
  }

  // ---- time

  sleep(millis: number): Script {
    return sleep(millis);
  }

  /** Starts a client or another script that runs concurrently with the test. */
  go<T>(script: Script<T>): Pending<T> {
    return this.world.go(script);
  }

  // ---- restarts and links

  isAlive(server: number): boolean {
    return this.#isAlive[server] === true;
  }

  isConnected(server: number): boolean {
    return this.#isConnected[server] === true;
  }

  /** On the network, dead or alive. */
  connected(): readonly number[] {
    return this.all().filter((server) => this.isConnected(server));
  }

  /** Off the network, to itself too; it goes on running. */
  disconnect(...servers: readonly number[]): void {
    for (const server of servers) {
      if (this.isConnected(server)) this.world.recordFault?.('disconnected', this.name(server));
      this.#isConnected[server] = false;
      for (const other of this.all()) this.#enable(server, other, false);
    }
  }

  /** Reconnects the server to all connected servers. */
  connect(...servers: readonly number[]): void {
    for (const server of servers) {
      if (!this.isConnected(server)) this.world.recordFault?.('connected', this.name(server));
      this.#isConnected[server] = true;
      for (const other of this.connected()) this.#enable(server, other, true);
    }
  }

  #enable(a: number, b: number, isUp: boolean): void {
    this.net.enable(this.name(a), this.name(b), isUp);
    this.net.enable(this.name(b), this.name(a), isUp);
  }

  /** Cuts it off and kills it; what it had synced stays. */
  *crash(...servers: readonly number[]): Script {
    for (const server of servers) {
      this.disconnect(server);
      this.#isAlive[server] = false;
      yield* awaited(this.world.kill(this.name(server)));
    }
  }

  /** Starts or restarts a server. It stays disconnected until `connect`. */
  *start(...servers: readonly number[]): Script {
    for (const server of servers) {
      if (this.isAlive(server)) yield* this.crash(server);
      this.began(server);
      yield* awaited(this.world.start(this.name(server)));
      this.#isAlive[server] = true;
    }
  }

  /** Restarts a server and connects it at once. */
  *restart(...servers: readonly number[]): Script {
    for (const server of servers) {
      yield* this.start(server);
      this.connect(server);
    }
  }

  /** Called before each restart, to discard the tester's state for that server. */
  protected began(_server: number): void {}

  // ---- roles

  /** The labs' `GetState`. Returns undefined if the server is dead or dies during the call. */
  *status(server: number): Script<LabStatus | undefined> {
    if (!this.isAlive(server)) return undefined;
    return yield* awaited(this.world.status(this.name(server)));
  }

  /** The labs' `LogSize`. In a world without `savedBytes`, only the running servers count. */
  *logSize(): Script<number> {
    let most = 0;
    for (const server of this.all()) {
      const saved = this.world.savedBytes?.(this.name(server));
      most = Math.max(most, saved ?? (yield* this.status(server))?.persistBytes ?? 0);
    }
    return most;
  }

  /**
   * Returns the only leader. The labs accept the leader of the newest term that has one. This check
   * is stricter: no other connected server may claim to lead or have a newer term.
   */
  *checkOneLeader(): Script<number> {
    let problem = '';
    let courseLeader: number | undefined;
    for (let attempt = 0; attempt < LEADER_TRIES; attempt++) {
      yield* sleep(450 + this.random.below(100));
      const leaders: number[] = [];
      const terms = new Map<number, number>();
      let newest = 0;
      for (const server of this.connected()) {
        const state = yield* this.status(server);
        if (state === undefined) continue;
        const { currentTerm: term, isLeader } = state;
        newest = Math.max(newest, term);
        if (!isLeader) continue;
        const other = terms.get(term);
        if (other !== undefined) {
          this.fail(`${this.name(other)} and ${this.name(server)} both lead term ${term}`);
        }
        terms.set(term, server);
        leaders.push(server);
      }
      const leader = terms.get(newest);
      if (leader !== undefined && leaders.length === 1) return leader;
      courseLeader = terms.get(Math.max(...terms.keys())) ?? courseLeader;
      const [staleTerm, stale] = [...terms].find(([term]) => term < newest) ?? [];
      problem =
        stale === undefined
          ? 'there is no leader after 5 s, although a majority is connected'
          : `${this.name(stale)} still leads term ${staleTerm}, although term ${newest} has begun` +
            STRICTER;
    }
    // A lenient run retries too, so that it repeats the strict run up to that run's failure.
    if (this.world.isLenient && courseLeader !== undefined) return courseLeader;
    return this.fail(problem);
  }

  /** The term in which all servers on the network are. */
  *checkTerms(): Script<number> {
    let term = -1;
    for (const server of this.connected()) {
      const state = yield* this.status(server);
      if (state === undefined) continue;
      if (term !== -1) this.equal(state.currentTerm, term, `the term of ${this.name(server)}`);
      term = state.currentTerm;
    }
    return term;
  }

  *checkNoLeader(): Script {
    for (const server of this.connected()) {
      const state = yield* this.status(server);
      this.expect(
        state?.isLeader !== true,
        `${this.name(server)} claims to lead without a majority`,
      );
    }
  }
}
