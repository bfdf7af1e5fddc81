/** The types of local commands, which the server answers without the store. */
import type { EventLoop } from '../../../runtime/support/event-loop.js';
import type { ClientState } from '../clients/client-state.js';
import type { DeferredReply } from '../clients/deferred-reply.js';
import type { ClientServices, PortServices } from '../port/port-services.js';
import type { Reply } from '../store/reply.js';
import type { Argv } from '../store/request.js';

export interface LocalCall<D extends ClientServices = PortServices> {
  readonly argv: Argv;
  readonly client: ClientState;
  readonly services: D;
  readonly loop: EventLoop;
}

/** A local command. If it returns a promise, later commands wait. The promise must not reject. */
export type LocalCommand = (call: LocalCall) => Reply | Promise<Reply>;

export type LocalCommands = Readonly<Record<string, LocalCommand>>;

/** A synchronous local command that needs only `ClientServices`. */
export type PlainCommand = (call: LocalCall<ClientServices>) => Reply;

export type PlainCommands = Readonly<Record<string, PlainCommand>>;

/** The local commands by name, in the form that `Execution` calls them. */
export type PortCommands<D extends ClientServices> = ReadonlyMap<
  string,
  (call: LocalCall<D>) => Reply | DeferredReply
>;
