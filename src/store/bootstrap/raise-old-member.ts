/**
 * Raises the directory of a cluster member to `RUNNING_VERSION_MIN`, before the server opens it.
 * That cannot be undone, and the server could no longer connect to a peer that uses an older
 * version. The server therefore first makes sure that no such peer runs.
 *
 * It asks each peer for its introduction, which every release answers. A hello would not do: a peer
 * that supports the newer version would follow it, and leave its own cluster behind. The server
 * does not listen meanwhile, so members that start together count each other as stopped.
 */
import { resolve } from 'node:path';
import { RUNNING_VERSION_MIN } from '../../../actors/cluster-version.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { isDataLost } from '../../runtime/storage/corruption.js';
import { raiseMemberDirectory } from '../../runtime/storage/directory/data-directory.js';
import { ConclaveError, hasCode, messageOf } from '../../runtime/support/errors.js';
import { sleep } from '../../runtime/support/timers.js';
import { askPeer } from '../identity/ask-peer.js';
import { readStoreLayout } from '../topology/sharded-layout.js';
import { readClusterFile } from './cluster-file.js';
import { introductionIn, versionOf, WHO } from './introduction.js';
import { hasLostClusterFile } from './rebuild-member-files.js';

/** Long enough to skip one dead IP address of a host name and reach a distant server. */
const ASK_MS = 4_000;
const AGAIN_MS = 250;
/** A peer that is starting usually answers within this many rounds, which are not reported. */
const QUIET_ROUNDS = 4;

interface RaiseOptions {
  readonly dataDir: string;
  readonly certs?: string;
  readonly signal: AbortSignal | undefined;
  readonly warn: (message: string) => void;
}

/** What runs at an address. Both fields are absent if nothing there prevents the upgrade. */
interface Finding {
  /** Describes a server of this cluster that uses an older version. */
  readonly old?: string;
  /** The reason why a running server has not given its version. */
  readonly unknown?: string;
}

/**
 * Does nothing unless the directory is that of a member with an older version. `assertOptions`
 * throws if the server could not start anyway. Rejects, without a change, with `REFUSED` if an old
 * peer runs. Waits while a server answers without giving its version.
 */
export function raiseOldMember(
  options: RaiseOptions,
  join: readonly string[],
  assertOptions: () => void,
): Promise<void> {
  const { dataDir, signal, warn } = options;
  return raiseMemberDirectory(dataDir, hasLostClusterFile, async (version) => {
    unlessLost(assertOptions);
    let reported = '';
    for (let round = 1; ; round++) {
      const findings = await askPeers(options, join);
      signal?.throwIfAborted();
      const old = findings.flatMap((it) => it.old ?? []);
      if (old.length > 0) throw refusal(resolve(dataDir), version, old);
      const unknown = findings.flatMap((it) => it.unknown ?? []).join('; ');
      if (unknown === '') return;
      if (round > QUIET_ROUNDS && unknown !== reported) {
        const why = `a server may still use a cluster version below ${RUNNING_VERSION_MIN}`;
        const remedy = 'If this persists, fix that or stop the server';
        warn(`waiting to upgrade ${resolve(dataDir)}, because ${why}: ${unknown}. ${remedy}`);
        reported = unknown;
      }
      await sleep(AGAIN_MS, { signal });
    }
  });
}

function askPeers(
  { dataDir, certs }: RaiseOptions,
  join: readonly string[],
): Promise<readonly Finding[]> {
  const certificates = certs === undefined ? undefined : new Certificates(certs);
  const cluster = unlessLost(() => readClusterFile(dataDir))?.cluster;
  const ask = async (address: string): Promise<Finding> => {
    try {
      const peer = introductionIn(await askPeer(certificates, address, WHO, ASK_MS));
      if (peer?.consent == null || versionOf(peer) >= RUNNING_VERSION_MIN) return {};
      // Without `cluster.json`, any cluster may be this server's.
      if (cluster !== undefined && peer.consent !== cluster) return {};
      return { old: `'${peer.name}' at ${address} still runs at version ${versionOf(peer)}` };
    } catch (error) {
      return hasCode(error, 'REFUSED') ? { unknown: `${address}: ${messageOf(error)}` } : {};
    }
  };
  return Promise.all(addressesToAsk(dataDir, join).map(ask));
}

/**
 * `--join` need not list every member, so the stored addresses count too. If it lists none of them,
 * this may be a copy of the directory in another environment, which must leave the original alone.
 */
function addressesToAsk(dataDir: string, join: readonly string[]): readonly string[] {
  const membership = unlessLost(() => readClusterFile(dataDir));
  const members = unlessLost(() => readStoreLayout(dataDir))?.servers ?? membership?.members ?? [];
  const { addresses = {}, join: joinBefore = [] } = membership?.whereabouts ?? {};
  const stored = members.map(({ name, place }) => addresses[name] ?? place);
  const isSameEnvironment = join.some((it) => stored.includes(it) || joinBefore.includes(it));
  return isSameEnvironment ? [...new Set([...join, ...stored])] : join;
}

/** The cluster may rebuild a corrupt or missing file later; see `rebuild-member-files.ts`. */
function unlessLost<T>(read: () => T): T | undefined {
  try {
    return read();
  } catch (error) {
    if (isDataLost(error)) return undefined;
    throw error;
  }
}

function refusal(dataDir: string, version: number, old: readonly string[]): ConclaveError {
  return new ConclaveError(
    'REFUSED',
    `${dataDir} has cluster version ${version}, so its cluster upgrades only with all servers ` +
      `stopped, but ${old.join(', and ')}. The directory is unchanged. Stop all servers, and ` +
      'then start each with this release. To keep the cluster serving until then, start this ' +
      "server's old release again",
  );
}
