/**
 * The process of a remote caller: the production `CallerLink`, an application and a subscription.
 * The scenario `remote` checks the connections of clients, so this one only models them.
 */
import type { Address } from '../../../../actors/ports.js';
import { ConclaveError } from '../../../runtime/support/errors.js';
import { CallerLink } from '../../../services/system/cluster/calls/caller-link.js';
import { decodeFrame } from '../../../services/system/cluster/calls/stream.js';
import { driverOf } from '../../../services/system/messaging/addresses.js';
import { accountIn, NAMES } from './bank.js';
import { BankApplication } from './bank-application.js';
import type { Cluster, ServerProcess } from './server-process.js';
import { FreezingThread } from './threads.js';

/** The caller checks its server this often, and leaves one that reaches no active server. */
const CHECK_MS = 300;

export class CallerProcess {
  readonly name: string;
  readonly main: FreezingThread;
  readonly application: BankApplication;
  readonly link: CallerLink;
  readonly #cluster: Cluster;
  /** The account of the subscription, and the length of its history in the last snapshot. */
  readonly #watched: Address;
  #watchedLength = 0;
  #connection: { readonly process: ServerProcess; readonly number: number } | undefined;
  #epoch: number | undefined;
  #isClosing = false;

  constructor(cluster: Cluster, name: string, watched: Address) {
    const { sim, random, checker, bug } = cluster;
    const loop = new FreezingThread(sim, random, { errorMs: 0 });
    const application = new BankApplication({ ...cluster, name, loop, slot: 0, link: () => link });
    const link: CallerLink = new CallerLink({
      loop,
      transmit: (frame) => this.#transmit(frame),
      listener: {
        onAdmitted: ({ caller }, expiredUpTo) => {
          checker.callers.onAdmitted(this, caller);
          application.identify(caller, expiredUpTo);
        },
        onRefused: () => {},
        onSession: () => application.onSession(),
        onMessage: (message) => application.onMessage(message),
      },
    });
    this.name = name;
    this.main = loop;
    this.application = application;
    this.link = link;
    this.#cluster = cluster;
    this.#watched = watched;
    bug?.onCaller?.(this);
    loop.every(CHECK_MS, () => this.#checkServer());
    link.ask(
      driverOf(NAMES, watched),
      { type: 'watch', name: watched },
      {
        answer: (answer) => {
          this.#watchedLength = accountIn((answer as { state?: Uint8Array }).state).history.length;
        },
        fail: () => {},
      },
    );
    this.#watchedLength = checker.lengthOf(watched);
  }

  get isServing(): boolean {
    return !this.#isClosing && !this.main.isOver;
  }

  /** Describes a request that has not ended, or a step that the subscription has not shown. */
  unanswered(): string | undefined {
    if (!this.isServing) return undefined;
    const isBehind = this.#watchedLength < this.#cluster.checker.lengthOf(this.#watched);
    const subscription = `the wait of ${this.name} for the last step of '${this.#watched}'`;
    return this.application.unanswered() ?? (isBehind ? subscription : undefined);
  }

  /** Takes a frame that a server has written to the caller's connection. */
  arrive(from: ServerProcess, frame: readonly Uint8Array[]): void {
    const connection = this.#connection;
    this.#cluster.network.send(from.name, this.name, frame, (bytes) => {
      this.main.turn(
        () => this.#connection === connection && this.link.receive(decodeFrame(bytes)),
      );
    });
  }

  /** Frames that are in flight to the server still arrive. */
  disconnect(): void {
    this.#cluster.connections.delete(this.#connection?.number ?? 0);
    this.#connection = undefined;
  }

  kill(): void {
    this.disconnect();
    this.main.die();
  }

  close(): void {
    this.#isClosing = true;
    this.link.leave(() => {
      this.link.close(new ConclaveError('CLOSED', 'the caller is closed'));
      this.kill();
    });
  }

  #checkServer(): void {
    const { processes, connections, random } = this.#cluster;
    const serves = (it: ServerProcess): boolean =>
      !it.main.isOver && !it.main.isFrozen && it.server?.link.isConnected === true;
    if (this.#connection === undefined || !serves(this.#connection.process)) {
      const candidates = [...processes.values()].filter(serves);
      if (candidates.length === 0) return;
      this.disconnect();
      this.#connection = { process: random.pick(candidates), number: random.uint32() };
      this.#epoch = undefined;
      connections.set(this.#connection.number, this);
    }
    const { epoch } = this.#connection.process.server?.link.active ?? {};
    if (epoch !== this.#epoch) this.link.onRoute();
    this.#epoch = epoch;
  }

  #transmit(frame: readonly Uint8Array[]): void {
    if (this.#connection === undefined) return;
    const { process, number } = this.#connection;
    this.#cluster.network.send(this.name, process.name, frame, (bytes) => {
      process.main.turn(() => process.server?.fromCaller(number, bytes));
    });
  }
}
