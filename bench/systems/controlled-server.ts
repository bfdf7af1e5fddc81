/**
 * A child process that runs the same server as `conclave serve`, with two controls that the command
 * lacks: faults on the links between replicas, and killing the leader's thread. The argument is a
 * `ControlledSetup` as JSON. The parent sends `kill` or `restart`, and gets the same word back.
 */
import { type RedisServerOptions, startServer } from '../../src/services/redis/index.js';
import { type LinkFaults, linkSettings } from '../framework/options.js';

export interface ControlledSetup {
  readonly server: RedisServerOptions;
  readonly faults?: LinkFaults | undefined;
}

process.on('disconnect', () => process.exit(1));
const { server: options, faults } = JSON.parse(process.argv[2] as string) as ControlledSetup;
const server = await startServer(options);
if (faults !== undefined) {
  for (const { nodes } of server.groups) {
    for (const from of nodes) {
      for (const to of nodes)
        if (from !== to) server.network.setLink(from, to, linkSettings(faults));
    }
  }
}

let killed = '';
async function execute(command: unknown): Promise<void> {
  if (command === 'kill') {
    killed = await server.leader();
    await server.kill(killed);
  } else {
    await server.restart(killed);
  }
  process.send?.(command);
}
process.on('message', (command) => void execute(command));
