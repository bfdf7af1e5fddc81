/**
 * A connection between a remote client and a relay, with the checks that need only its frames. Each
 * end must close in time when the other is silent, and must otherwise keep the connection. The
 * relay must accept every call, and answer it once within the call's timeout.
 */
import type { Micros } from '../../../../actors/ports.js';
import { FrameReader, LENGTH_BYTES } from '../../../runtime/gateway/frames.js';
import type { Prng } from '../../../runtime/random/prng.js';
import { messageIn, PROBE, TO_CLIENT, TO_SERVER } from '../../../store/remote/client-protocol.js';
import { millis } from '../../sim/choices.js';
import type { Simulation } from '../../sim/simulation.js';
import { MILLI, SECOND } from './plan.js';
import type { RemoteProcess } from './process.js';
import type { RelayHost } from './relay-host.js';
import { StreamEnd, type StreamHandler } from './stream.js';

/** The documented times for which each end tolerates silence. */
const TIMEOUT_MICROS = { client: 3 * SECOND, server: 12 * SECOND };
/** A client may leave a server that has been silent for this long, once another has answered. */
const SUSPECT_MICROS = 100 * MILLI;
/** The ends check their timeouts only periodically, so they may be this late. */
const SLACK_MICROS = SECOND;

type Side = 'client' | 'server';
export type ConnectionStage = 'handshake' | 'connection';

export interface DialOptions {
  readonly random: Prng;
  readonly process: RemoteProcess;
  readonly relay: RelayHost;
  readonly handler: StreamHandler & { opened(): void };
  /** The client's other connections that have received a welcome. */
  others(): readonly CheckedConnection[];
  /** May inject a fault. */
  beforeWrite(end: StreamEnd): void;
}

export class CheckedConnection {
  readonly client: StreamEnd;
  readonly server: StreamEnd;
  /** Whether the client has received a welcome, or a refusal. */
  handshake: 'pending' | 'welcome' | 'refused' = 'pending';
  /** Whether the client's latest status, or any status so far, had no unserved groups. */
  servesAll = false;
  hasServedAll = false;
  /** Whether the client has last declared this connection a spare, and whether it ever has. */
  isSpare = false;
  #wasSpare = false;
  /** Whether any status so far had an unserved group. */
  #hasLackedGroup = false;
  readonly #sim: Simulation;
  readonly #options: DialOptions;
  readonly #clientReader = new FrameReader<Uint8Array>((body) => this.#clientReceived(body));
  readonly #serverReader = new FrameReader<Uint8Array>((body) => this.#serverReceived(body));
  /** When each end last received bytes. */
  readonly #receivedAt: Record<Side, Micros>;
  /** Like `#receivedAt`, but a relay may ignore a hello and the bytes of a backlogged client. */
  readonly #provenAliveAt: Record<Side, Micros>;
  /** The calls that the relay has received and not yet answered, by id. */
  readonly #calls = new Map<number, { readonly to: string; readonly dueAt: Micros }>();
  #isAccepted = false;
  #isServerReading = false;

  constructor(sim: Simulation, options: DialOptions) {
    const { random, process, relay, handler } = options;
    this.#sim = sim;
    this.#options = options;
    this.#receivedAt = { client: sim.now, server: sim.now };
    this.#provenAliveAt = { ...this.#receivedAt };
    this.#clientReader.limitBytes = Infinity;
    this.#serverReader.limitBytes = Infinity;
    this.client = new StreamEnd(sim, random, process, {
      connected: () => {
        this.#receivedAt.client = sim.now;
        handler.opened();
      },
      writing: (frame) => {
        const message = messageIn(TO_SERVER, frame.subarray(LENGTH_BYTES));
        if ('isSpare' in message) this.isSpare = message.isSpare;
        else if (this.isSpare && message.type === 'call' && message.id !== PROBE.id) {
          this.#fail('S110', 'client', 'sent a call on its spare connection to');
        }
        this.#wasSpare ||= this.isSpare;
        options.beforeWrite(this.client);
      },
      receiving: (bytes, deliver) => {
        this.#receivedAt.client = sim.now;
        this.#provenAliveAt.client = sim.now;
        this.#clientReader.read(bytes);
        deliver();
      },
      dropping: () => this.#checkDrop('client'),
    });
    this.server = new StreamEnd(sim, random, relay.process, {
      connected: () => {
        this.#receivedAt.server = sim.now;
        relay.accept(this.server);
        this.server.sendPacket();
      },
      writing: (frame) => {
        this.#serverWrites(frame.subarray(LENGTH_BYTES));
        options.beforeWrite(this.server);
      },
      receiving: (bytes, deliver) => {
        this.#receivedAt.server = sim.now;
        const isProof = this.handshake === 'welcome' && this.server.waitingBytes === 0;
        if (isProof) this.#provenAliveAt.server = sim.now;
        this.#serverReader.read(bytes);
        this.#isServerReading = true;
        deliver();
        this.#isServerReading = false;
      },
      dropping: () => this.#checkDrop('server'),
    });
    this.client.peer = this.server;
    this.server.peer = this.client;
    this.client.handler = handler;
    this.client.sendPacket();
  }

  get relay(): RelayHost {
    return this.#options.relay;
  }

  get stage(): ConnectionStage {
    return this.handshake === 'pending' ? 'handshake' : 'connection';
  }

  /** Call this periodically. */
  checkTimeouts(): void {
    const { now } = this.#sim;
    for (const side of ['client', 'server'] as const) {
      const silentMicros = now - this.#receivedAt[side];
      if (!this[side].isHeld || silentMicros <= TIMEOUT_MICROS[side] + SLACK_MICROS) continue;
      this.#fail('L20', side, `still waits after ${millis(silentMicros)} of silence from`);
    }
    const [late] = [...this.#calls].find(([, { dueAt }]) => now > dueAt + SLACK_MICROS) ?? [];
    if (late === undefined || !this.server.isHeld) return;
    this.#fail('L8', 'server', `has let the timeout pass without a reply to call ${late} of`);
  }

  #checkDrop(side: Side): void {
    const sim = this.#sim;
    const { process, peer } = this[side];
    const silentMicros = sim.now - this.#provenAliveAt[side];
    const hasFault = this.client.hasStalled || this.server.hasStalled;
    const hasOther = this.#options.others().length > 0;
    sim.narrate(process.name, `closes its connection to ${peer.process.name}`);
    if (process.mayDisconnect || this.handshake === 'refused') return;
    // A cut-off relay keeps only the clients that it has accepted, because those route by group.
    if (side === 'server' && !this.#isAccepted && this.#options.relay.isCutOff) return;
    if (side === 'server' && this.#wasSpare && this.#options.relay.isOverfull) return;
    if (hasFault && silentMicros >= TIMEOUT_MICROS[side]) {
      sim.sometimes(`remote: a ${side} ended a silent ${this.stage}`);
    } else if (side === 'client' && this.#isSurplus) {
      sim.sometimes('remote: a client closed a surplus connection');
    } else if (side === 'client' && hasFault && silentMicros >= SUSPECT_MICROS && hasOther) {
      sim.sometimes('remote: a client left a silent server for another');
    } else this.#fail('S110', side, 'closed its healthy connection to');
  }

  /** Whether another connection of the client has made this one unnecessary. */
  get #isSurplus(): boolean {
    const others = this.#options.others();
    if (this.handshake === 'pending') return others.length > 0;
    // A client needs only one spare, and one connection to each relay.
    if (others.some(({ isSpare }) => isSpare)) return true;
    if (others.some((it) => it.relay === this.relay && (this.#wasSpare || it.#wasSpare)))
      return true;
    return this.#hasLackedGroup && others.some(({ hasServedAll }) => hasServedAll);
  }

  #clientReceived(body: Uint8Array): void {
    const message = messageIn(TO_CLIENT, body);
    if ('status' in message) {
      this.servesAll = message.status.unservedNodes.length === 0;
      this.hasServedAll ||= this.servesAll;
      this.#hasLackedGroup ||= !this.servesAll;
    }
    if (message.type !== 'welcome' && message.type !== 'refused') return;
    const { process, relay } = this.#options;
    const verb = message.type === 'welcome' ? 'connects to' : 'is refused by';
    this.handshake = message.type;
    this.#sim.mark(`${process.name} ${verb} ${relay.name}`);
    this.#sim.narrate(process.name, `${verb} ${relay.name}`);
  }

  #serverReceived(body: Uint8Array): void {
    const call = messageIn(TO_SERVER, body);
    if (call.type !== 'call' || call.id === PROBE.id) return;
    this.#calls.set(call.id, { to: call.to, dueAt: this.#sim.now + 1000 * call.timeoutMs });
  }

  #serverWrites(body: Uint8Array): void {
    const reply = messageIn(TO_CLIENT, body);
    this.#isAccepted ||= reply.type === 'welcome';
    if (reply.type !== 'reply' || reply.id === PROBE.id) return;
    const call = this.#calls.get(reply.id);
    this.#calls.delete(reply.id);
    // An empty reply in the turn that reads the call cannot have come from a timeout.
    const isRefusal = this.#isServerReading && reply.payload.length === 0;
    if (call === undefined) this.#fail('S110', 'server', `sent the stray reply ${reply.id} to`);
    else if (isRefusal && this.server.waitingBytes === 0 && !this.#options.relay.isDead(call.to)) {
      this.#fail('S110', 'server', `can reach ${call.to}, but refused call ${reply.id} of`);
    }
  }

  /** `action` goes between the names of the two processes. */
  #fail(invariant: string, side: Side, action: string): void {
    const { process, peer } = this[side];
    this.#sim.violate(`remote.${invariant}`, `${process.name} ${action} ${peer.process.name}`);
  }
}
