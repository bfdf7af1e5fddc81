/** Asks the other members of a stopped server's cluster whether they run, before a recovery. */
import { existsSync } from 'node:fs';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { REFUSED } from '../../runtime/gateway/transport.js';
import { ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { readClusterFile } from '../../store/bootstrap/cluster-file.js';
import { askPeer } from '../../store/identity/ask-peer.js';
import { LOCATE } from '../../store/identity/rules.js';
import { readStoreLayout } from '../../store/topology/sharded-layout.js';

/**
 * Rejects with `REFUSED` if a member answers, because a recovery would then create a second
 * cluster. Resolves with a warning for each member that may run although it has not answered.
 * `certs` defaults to the folder that the server last used.
 */
export async function assertOthersStopped(
  dataDir: string,
  certs: string | undefined,
): Promise<readonly string[]> {
  const membership = readClusterFile(dataDir);
  if (membership === undefined) return [];
  const { cluster, whereabouts, certs: lastUsed } = membership;
  const folder = certs ?? (lastUsed !== undefined && existsSync(lastUsed) ? lastUsed : undefined);
  const certificates = folder === undefined ? undefined : new Certificates(folder);
  const members = readStoreLayout(dataDir)?.servers ?? membership.members;
  const others = members.filter(({ name }) => name !== membership.name);
  const [running, warnings]: [string[], string[]] = [[], []];
  const asked = others.map(async ({ name, place }) => {
    const address = whereabouts?.addresses[name] ?? place;
    try {
      const answer = await askPeer(certificates, address, { type: LOCATE, support: 0 });
      if (answer['cluster'] === cluster) running.push(`'${name}' at ${address}`);
    } catch (error) {
      const why = messageOf(error);
      if (why !== REFUSED) warnings.push(`Server '${name}' at ${address} may still run: ${why}.`);
    }
  });
  await Promise.all(asked);
  if (running.length === 0) return warnings.sort();
  throw new ConclaveError(
    'REFUSED',
    `cluster ${cluster} still runs on ${running.sort().join(', ')}, so a recovery would create a ` +
      `second cluster. ${dataDir} is unchanged. Start this server again, or stop the others ` +
      'first if a majority is lost for good. To copy the data elsewhere, use --output',
  );
}
