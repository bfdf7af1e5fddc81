/** Reports commands to the features that observe them: monitors and client tracking. */

import type { ClientState, ConnectedClient } from '../clients/client-state.js';
import type { ClientServices } from '../port/port-services.js';
import { withoutPassword } from '../protocol/arguments.js';
import { type CommandSpec, commandOf, keysOf } from '../store/commands.js';
import type { Argv } from '../store/request.js';

/** Called before a command is executed or queued for `EXEC`. */
export function noteCommand(
  services: ClientServices,
  client: ClientState,
  spec: CommandSpec,
  argv: Argv,
): void {
  if (services.monitors.size > 0 && spec.name !== 'monitor') {
    services.monitors.show(client, withoutPassword(spec, argv), client.lastUsedMs);
  }
  if (client.tracked !== undefined && client.collected === undefined) {
    noteReads(services, client, [argv]);
  }
}

/** Tracks the keys that the commands read, so that the client is notified when they change. */
export function noteReads(
  services: ClientServices,
  client: ClientState,
  commands: readonly Argv[],
): void {
  const { tracked } = client;
  const own = services.clients.get(client.id);
  if (tracked === undefined || own === undefined) return;
  for (const argv of commands) {
    const spec = commandOf(argv);
    if (spec?.kind === 'read') services.tracking.read(own, keysOf(argv, spec));
  }
}

/**
 * Handles a transaction that contains `CLIENT TRACKING` or `CLIENT CACHING`. The store reads the
 * transaction's keys before that command takes effect, so a change to a key may be missed. The keys
 * are therefore invalidated after the reply.
 */
export function noteUntrackedReads(
  services: ClientServices,
  { id, tracked }: ClientState,
  commands: readonly Argv[],
): void {
  const own = services.clients.get(id);
  if (tracked === undefined || own === undefined) return;
  if (!commands.some((argv) => commandOf(argv)?.name === 'client')) return;
  for (const argv of commands) {
    const spec = commandOf(argv);
    if (spec?.kind === 'read') services.tracking.readUntracked(own, keysOf(argv, spec));
  }
  tracked.caching = undefined;
}

/** Ends the client's subscriptions, tracking and monitoring. */
export function stopAllPushes(client: ConnectedClient, services: ClientServices): void {
  services.subscriptions.leave(client);
  services.tracking.stop(client);
  services.monitors.delete(client);
}
