/** The table of all commands that the server answers without the store. */

import { DeferredReply } from '../clients/deferred-reply.js';
import type { LocalCall, LocalCommand, PortCommands } from '../dispatch/local-command.js';
import type { PortServices } from '../port/port-services.js';
import type { Reply } from '../store/reply.js';
import { CLUSTER_COMMANDS } from './cluster-commands.js';
import { CONCLAVE_COMMANDS } from './conclave-commands.js';
import { CONNECTION_COMMANDS } from './connection-commands.js';
import { SENTINEL_COMMANDS } from './sentinel-commands.js';
import { SERVER_COMMANDS } from './server-commands.js';
import { SUBSCRIPTION_COMMANDS } from './subscription-commands.js';

export const LOCAL_COMMANDS: PortCommands<PortServices> = new Map(
  Object.entries({
    ...CONNECTION_COMMANDS,
    ...SERVER_COMMANDS,
    ...CLUSTER_COMMANDS,
    ...CONCLAVE_COMMANDS,
    ...SENTINEL_COMMANDS,
    ...SUBSCRIPTION_COMMANDS,
  }).map(([name, command]) => [name, withoutPromise(command)]),
);

function withoutPromise(command: LocalCommand): (call: LocalCall) => Reply | DeferredReply {
  return (call) => {
    const reply = command(call);
    return reply instanceof Promise ? new DeferredReply((done) => void reply.then(done)) : reply;
  };
}
