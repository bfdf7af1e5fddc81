/**
 * Runs one operator request on the server that received it. It fetches the newest layout, submits
 * the command, and watches the layout until the change is finished. Nothing is undone when the
 * caller stops waiting. The simulator runs this class unchanged.
 */

import { type OperatorCommand, TopologyRefusal } from '../../../machines/topology/commands.js';
import { LAYOUT_VERSION } from '../../../machines/topology/layout.js';
import {
  commandFor,
  isFinished,
  type TopologyRequest,
  whyCutOff,
} from '../../../machines/topology/requests.js';
import { ConclaveError } from '../../runtime/support/errors.js';
import type { Reconciler } from './reconciler.js';

export interface RequestListener {
  /** `isNew` is false if an earlier command had already asked for the same change. */
  finished(isNew: boolean): void;
  failed(error: ConclaveError): void;
}

export class PendingRequest {
  readonly #reconciler: Reconciler;
  readonly #listener: RequestListener;
  readonly #unwatch: () => void;
  #command: OperatorCommand | undefined;
  /** The first layout that included the command. Undefined until the controller accepts it. */
  #accepted: { readonly number: number; readonly isNew: boolean } | undefined;
  /** An attempt had no answer, so this request may be the one that made the change. */
  #isInDoubt = false;
  #isOver = false;

  /** `isFresh` says that the caller has just fetched the newest layout. */
  constructor(
    reconciler: Reconciler,
    request: TopologyRequest,
    listener: RequestListener,
    isFresh = false,
  ) {
    this.#reconciler = reconciler;
    this.#listener = listener;
    this.#unwatch = reconciler.watch(() => this.#guarded(() => this.#check()));
    this.#prepare(request, isFresh);
  }

  /** Stops waiting. If the command has been submitted, the change may still happen. */
  abandon(): void {
    this.#isOver = true;
    this.#unwatch();
  }

  #prepare(request: TopologyRequest, isFresh: boolean): void {
    const reconciler = this.#reconciler;
    this.#guarded(() => {
      const problem = isFresh ? undefined : whyCutOff(reconciler.current, reconciler.unreachable);
      if (problem !== undefined) throw new TopologyRefusal('USAGE', problem);
      const { current, unreachable } = reconciler;
      if (!isFresh) reconciler.refresh((hasAnswered) => this.#prepare(request, hasAnswered));
      else if (current.version < LAYOUT_VERSION) this.#adoptFirst(request);
      else this.#submit(commandFor(request, current, unreachable));
    });
  }

  /** The controller accepts no other command until it has adopted the layout. */
  #adoptFirst(request: TopologyRequest): void {
    this.#reconciler.submit({ type: 'adopt', layout: this.#reconciler.current }, (result) => {
      this.#guarded(() => {
        if (result?.ok === false) throw new TopologyRefusal(result.code, result.detail);
        this.#prepare(request, false);
      });
    });
  }

  #submit(command: OperatorCommand): void {
    this.#command = command;
    this.#reconciler.submit(command, (result) => {
      this.#guarded(() => {
        if (result === undefined) {
          this.#isInDoubt = true;
          this.#submit(command);
          return;
        }
        if (!result.ok) throw new TopologyRefusal(result.code, result.detail);
        const isNew = result.isNew || this.#isInDoubt;
        this.#accepted = { number: result.layout.number ?? 0, isNew };
        this.#check();
      });
    });
  }

  #check(): void {
    const { current, isRemoved } = this.#reconciler;
    const command = this.#command;
    if (command === undefined) return;
    // A server that removes itself may be disconnected before the controller's answer arrives.
    const isSelfRemoval = isRemoved && (command.type === 'remove' || command.type === 'replace');
    const { number = Number.POSITIVE_INFINITY, isNew = true } = this.#accepted ?? {};
    const isApplied = isSelfRemoval
      ? current.servers?.every(({ name }) => name !== command.server)
      : (current.number ?? 0) >= number;
    if (!isApplied || !isFinished(command, current)) return;
    this.abandon();
    this.#listener.finished(isNew);
  }

  /** Runs a step unless the request is over, and passes a refusal on to the listener. */
  #guarded(step: () => void): void {
    if (this.#isOver) return;
    try {
      if (this.#reconciler.isClosed) throw new ConclaveError('CLOSED', STOPPING);
      step();
    } catch (error) {
      if (!(error instanceof TopologyRefusal || error instanceof ConclaveError)) throw error;
      this.abandon();
      this.#listener.failed(new ConclaveError(error.code, error.message));
    }
  }
}

const STOPPING =
  'this server is stopping: repeat the command at another server, or after a restart';
