/** The table of all commands that the server answers without the store. */

import { CONCLAVE_COMMANDS } from '../admin/conclave-commands.js';
import { CLUSTER_COMMANDS } from '../cluster/cluster-commands.js';
import { SENTINEL_COMMANDS } from '../cluster/sentinel-commands.js';
import { DeferredReply } from '../connection/deferred-reply.js';
import { SUBSCRIPTION_COMMANDS } from '../pubsub/subscription-commands.js';
import type { PortServices } from '../server/port-services.js';
import { CONNECTION_COMMANDS } from './connection-commands.js';
import type { LocalCommand, PortCommands } from './local-command.js';
import { SERVER_COMMANDS } from './server-commands.js';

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

function withoutPromise(command: LocalCommand): (...given: Parameters<LocalCommand>) => Given {
  return (call) => {
    const reply = command(call);
    return reply instanceof Promise ? new DeferredReply((done) => void reply.then(done)) : reply;
  };
}

type Given = Exclude<ReturnType<LocalCommand>, Promise<unknown>> | DeferredReply;
