/** The faults of connections, relays and clients. The replicas have the usual faults instead. */
import type { Micros } from '../../../../actors/ports.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { millis } from '../../sim/choices.js';
import type { Simulation } from '../../sim/simulation.js';
import type { ConnectionStage } from './checked-connection.js';
import { MILLI, type RemotePlan, SECOND } from './plan.js';
import type { Silence } from './process.js';
import type { RelayHost } from './relay-host.js';
import type { RelayedReplicas } from './replicas.js';
import type { StreamEnd } from './stream.js';

/** A fault lasts up to one of these times. They lie around the timeouts of both ends. */
const DURATIONS_MICROS = [300 * MILLI, 2 * SECOND, 5 * SECOND, 16 * SECOND];
const DIRECTIONS = ['sending', 'receiving', 'sending and receiving'] as const;
/** Handshakes are rare, so each of their writes has a fault more often. */
const HANDSHAKE_WRITES_PER_FAULT = 8;

type Groups = RelayedReplicas['groups'];

export class RemoteFaults {
  readonly #sim: Simulation;
  readonly #plan: RemotePlan;
  #isOver = false;
  /** The time by which every temporary fault has been repaired. */
  #repairedAt: Micros = 0;

  constructor(sim: Simulation, plan: RemotePlan) {
    this.#sim = sim;
    this.#plan = plan;
  }

  get isOver(): boolean {
    return this.#isOver;
  }

  get isRepaired(): boolean {
    return this.#isOver && this.#sim.now > this.#repairedAt;
  }

  /** Starts no more faults. Those in progress run their course. */
  stop(): void {
    this.#isOver = true;
  }

  /** Calls `inject` at random times until the faults stop. */
  repeat(random: Prng, inject: () => void): void {
    if (this.#plan.faultMicros === 0) return;
    this.#sim.after(1 + random.exponential(this.#plan.faultMicros), () => {
      if (this.#isOver) return;
      inject();
      this.repeat(random, inject);
    });
  }

  /** A fault at a write always hits a frame in flight: a hello, a welcome, a call or a reply. */
  beforeWrite(end: StreamEnd, stage: ConnectionStage, random: Prng): void {
    const { writesPerFault } = this.#plan;
    const oneIn = stage === 'handshake' ? HANDSHAKE_WRITES_PER_FAULT : writesPerFault;
    if (this.#isOver || writesPerFault === 0 || !random.bernoulli(1, oneIn)) return;
    const { name } = end.process;
    const connection = `its connection to ${end.peer.process.name}`;
    if (random.bernoulli(3, 5)) {
      const isPermanent = random.bernoulli(1, stage === 'handshake' ? 2 : 8);
      const micros = isPermanent ? Infinity : randomDuration(random);
      this.silence({ name, silence: end.silence }, random, micros, ` on ${connection}`);
    } else if (this.#allows('reset', name, `loses ${connection}`)) {
      this.#sim.after(0, () => end.close());
    }
  }

  silence(
    { name, silence }: { readonly name: string; readonly silence: Silence },
    random: Prng,
    micros = randomDuration(random),
    where = '',
  ): void {
    const direction = random.pick(DIRECTIONS);
    const until = this.#sim.now + micros;
    if (!this.#allows('silence', name, `stops ${direction}${where}`, micros)) return;
    if (direction !== 'sending') silence.deafUntil = Math.max(silence.deafUntil, until);
    if (direction !== 'receiving') silence.muteUntil = Math.max(silence.muteUntil, until);
  }

  disturbRelays(relays: readonly RelayHost[], groups: Groups, durationMicros: Micros): void {
    const { permanentFault } = this.#plan;
    for (const [at, relay] of relays.entries()) {
      const random = this.#sim.stream(`faults.${relay.name}`);
      this.repeat(random, () => this.#disturb(relay, groups, random));
      // The first `welcome` of each client then lists the full shards.
      if (
        this.#plan.isPeerFull &&
        this.#allows('low-disk', relay.name, 'has a full peer', SECOND)
      ) {
        this.#sim.after(SECOND, relay.fillPeerDisk());
      }
      if (permanentFault !== 'split' && relay !== relays.at(-1)) continue;
      const nodes = permanentFault === 'split' ? (groups[at % groups.length] ?? []) : groups.flat();
      this.#sim.after(random.below(durationMicros + 1), () => {
        if (permanentFault === 'silent') this.silence(relay, random, Infinity);
        else if (permanentFault !== 'none') this.#cutOff(relay, nodes, Infinity);
      });
    }
  }

  #disturb(relay: RelayHost, groups: Groups, random: Prng): void {
    const micros = randomDuration(random);
    const kind = random.pick(['silence', 'cut', 'crash', 'stop', 'disk'] as const);
    if (kind === 'silence') this.silence(relay, random, micros);
    else if (kind === 'cut') this.#cutOff(relay, random.pick(groups), micros);
    else if (kind !== 'disk') this.#restart(relay, kind, micros);
    else if (this.#plan.hasShortages && this.#allows('low-disk', relay.name, 'is full', micros)) {
      this.#sim.after(micros, this.#plan.isPeerFull ? relay.fillPeerDisk() : relay.fillDisk());
    }
  }

  #cutOff(relay: RelayHost, nodes: readonly string[], micros: Micros): void {
    if (!this.#allows('cut-off', relay.name, `is cut off from ${nodes}`, micros)) return;
    const repair = relay.cutOff(nodes);
    if (micros < Infinity) this.#sim.after(micros, repair);
  }

  #restart(relay: RelayHost, kind: 'crash' | 'stop', micros: Micros): void {
    const text = `${kind === 'crash' ? 'crashes' : 'shuts down'}, and is unavailable`;
    if (!relay.isServing || !this.#allows('exit', relay.name, text, micros)) return;
    if (kind === 'crash') relay.kill();
    else {
      relay.drain();
      this.#sim.after(Math.floor(micros / 2), () => relay.kill());
    }
    this.#sim.after(micros, () => relay.start());
  }

  #allows(source: string, name: string, action: string, micros = 0): boolean {
    const duration = micros === Infinity ? 'permanently' : `for ${millis(micros)}`;
    const text = micros === 0 ? action : `${action} ${duration}`;
    if (!this.#sim.allowsFault(source, name, text)) return false;
    if (micros < Infinity) this.#repairedAt = Math.max(this.#repairedAt, this.#sim.now + micros);
    this.#sim.mark(`${name} ${text}`);
    return true;
  }
}

function randomDuration(random: Prng): Micros {
  return random.uniform(MILLI, random.pick(DURATIONS_MICROS));
}
