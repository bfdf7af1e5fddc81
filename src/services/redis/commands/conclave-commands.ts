/** `CONCLAVE.STATUS` reports the state of the system, and `CONCLAVE.ADMIN` changes it. */

import { hostIn, isLoopback } from '../../../runtime/support/addresses.js';
import { unixMs } from '../../../runtime/support/timers.js';
import { isShort } from '../../../store/replicas/shortage.js';
import { TOKEN_FILE_VERB } from '../admin/admin-token.js';
import { groupStatus } from '../admin/group-status.js';
import type { LocalCommand, LocalCommands } from '../dispatch/local-command.js';
import { groupReports, type PortServices } from '../port/port-services.js';
import { bulk, refusal, wordAt } from '../protocol/arguments.js';
import type { Reply } from '../store/reply.js';

/** `more` has further fields, which the caller fetches at the same time. */
async function statusDocument(services: PortServices, more?: Promise<object>): Promise<string> {
  const { input, counters, clients, port, startedMs, cluster, space } = services;
  const groups = await groupReports(services);
  const configuration = await services.configuration();
  const servers = input.server === undefined ? undefined : await services.administer(['servers']);
  return JSON.stringify({
    version: input.about.version,
    pid: input.about.pid,
    resp: `${input.host}:${port}`,
    upSeconds: Math.floor((unixMs() - startedMs) / 1000),
    dataDir: input.about.dataDir,
    fsync: input.about.fsync ? 'always' : 'never',
    shards: input.about.shards,
    configuration: configuration?.number ?? null,
    disk: space === undefined ? null : { ...space, isShort: isShort(space) },
    clients: clients.size,
    counters,
    ...(await more),
    ...(servers !== undefined && 'text' in servers && { servers: JSON.parse(servers.text) }),
    groups: groups.map((it) => groupStatus(it, cluster && (cluster.ports.get(it.gid) ?? null))),
  });
}

const NO_AUTH = refusal('NOAUTH Authentication required.');

/**
 * Requires authentication even on loopback, because a local proxy may forward remote clients. Only
 * the request for the path of the admin token is exempt. `conclave admin` uses that token to
 * authenticate without the password.
 */
const admin: LocalCommand = async ({ argv, client, services }) => {
  const words = argv.slice(1).map((_, at) => wordAt(argv, at + 1));
  if (!client.isAuthenticated) {
    const { adminToken, adminTrustLoopback } = services.input;
    if (!isLoopback(hostIn(client.address))) return NO_AUTH;
    if (words[0] === TOKEN_FILE_VERB && adminToken !== undefined) return bulk(adminToken.file);
    if (adminTrustLoopback !== true) return NO_AUTH;
  }
  if (words[0]?.toLowerCase() === 'status' && words.length === 1) {
    const more = services
      .administer(['status'])
      .then((it) => ('text' in it ? JSON.parse(it.text) : {}));
    return bulk(await statusDocument(services, more));
  }
  const outcome = await services.administer(words);
  // Refresh the slot map first, so that redirects are correct once the client has the reply.
  if (services.cluster !== undefined) await services.configuration();
  if ('error' in outcome) return refusal(outcome.error);
  return outcome.text === 'OK' ? 'OK' : (bulk(outcome.text) as Reply);
};

export const CONCLAVE_COMMANDS: LocalCommands = {
  'conclave.status': async ({ services }) => bulk(await statusDocument(services)),
  'conclave.admin': admin,
};
