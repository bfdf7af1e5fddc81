/**
 * Rebuilds a member's corrupt or missing `shards.json` and `cluster.json` from its cluster. Neither
 * holds a vote or an entry. The name and the disk id in `server.json` say which member this is.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { type StoreLayout, serverIn } from '../../../machines/topology/layout.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { readServerFile } from '../../runtime/gateway/identity-file.js';
import { isDataLost } from '../../runtime/host/supervision.js';
import { CLUSTER_FILE } from '../../runtime/storage/data-directory.js';
import { hasLayout, LAYOUT_FILES, writeLayoutFile } from '../../runtime/storage/layout-file.js';
import { metadataMissing, rebuiltNotice } from '../../runtime/storage/metadata-errors.js';
import { withAdvice } from '../../runtime/storage/replica-check.js';
import { keepCorruptFile } from '../../runtime/storage/retired-files.js';
import { type ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { performance, sleep, unixMs } from '../../runtime/support/timers.js';
import { BACKUP_FILE } from '../backup/pending-restore.js';
import { askPeer } from '../identity/ask-peer.js';
import { hasStoreRun } from '../topology/new-replicas.js';
import { readStoreLayout } from '../topology/sharded-layout.js';
import { readClusterFile, writeClusterFile } from './cluster-file.js';
import { introductionIn, type Member, WHO } from './introduction.js';

/** The time that the other servers get to start. */
const WAIT_MS = 10_000;
/** Long enough to skip one dead IP address of a host name and reach a distant server. */
const ASK_MS = 4_000;
const AGAIN_MS = 250;

interface RebuildOptions {
  readonly dataDir: string;
  readonly certs?: string;
  readonly signal: AbortSignal | undefined;
  readonly warn: (message: string, event?: 'file_rebuilt') => void;
}

interface Confirmation {
  readonly cluster: string;
  readonly layout: StoreLayout;
  /** This server's address in the layout. */
  readonly place: string;
}

/**
 * Does nothing if both files are intact. Rejects with `DATA_CORRUPT` or `DATA_MISSING`, without a
 * change, unless a majority of the controller confirms this member through one of `addresses`.
 */
export async function rebuildMemberFiles(
  options: RebuildOptions,
  addresses: readonly string[],
): Promise<void> {
  const { dataDir, warn } = options;
  // A pending restore or an unsharded group has no cluster to ask.
  if (existsSync(join(dataDir, BACKUP_FILE)) || hasLayout(dataDir, 'group')) return;
  const lost = lostFilesIn(dataDir);
  const [first] = lost.values();
  if (first === undefined) return;
  const own = readServerFile(dataDir);
  if (own === undefined) throw first;
  const self = { name: own.server, disk: own.id };
  const { cluster, layout, place } = await untilConfirmed(options, addresses, self, first);
  for (const [file, error] of lost) {
    const kept = keepCorruptFile(dataDir, file, unixMs());
    if (file === CLUSTER_FILE) {
      // The lost file may have recorded a move, so the replicas must catch up before they vote.
      const whereabouts = { place, join: addresses, addresses: {}, mayBeOutdated: true };
      const members = layout.servers as readonly Member[];
      writeClusterFile(dataDir, { cluster, name: self.name, members, whereabouts }, true);
    } else {
      // Any listed replica may have voted, so unlike `writeStoreLayout` this allows no new log.
      writeLayoutFile(join(dataDir, file), layout);
    }
    warn(rebuiltNotice(error, kept), 'file_rebuilt');
  }
}

/** The errors by file name. A file that a first start has not written yet is not lost. */
function lostFilesIn(dataDir: string): ReadonlyMap<string, ConclaveError> {
  const lost = new Map<string, ConclaveError>();
  const read = <T>(file: string, reader: (dataDir: string) => T): T | undefined => {
    try {
      return reader(dataDir);
    } catch (error) {
      if (!isDataLost(error)) throw error;
      lost.set(file, error as ConclaveError);
      return undefined;
    }
  };
  const layout = read(LAYOUT_FILES.shards, readStoreLayout);
  const membership = read(CLUSTER_FILE, readClusterFile);
  const missing = (file: string): void => {
    if (!lost.has(file)) lost.set(file, metadataMissing(join(dataDir, file)));
  };
  const peers = readServerFile(dataDir)?.known;
  // A server that has connected to a peer may have voted, even if all its other files are gone.
  if (peers === undefined || (Object.keys(peers).length === 0 && !hasStoreRun(dataDir)))
    return lost;
  if (layout === undefined) missing(LAYOUT_FILES.shards);
  const isSingleServer = layout !== undefined && layout.servers === undefined;
  if (membership === undefined && !isSingleServer) missing(CLUSTER_FILE);
  return lost;
}

async function untilConfirmed(
  { certs, signal }: RebuildOptions,
  addresses: readonly string[],
  self: Omit<Member, 'place'>,
  error: ConclaveError,
): Promise<Confirmation> {
  const certificates = certs === undefined ? undefined : new Certificates(certs);
  const deadlineMs = performance.now() + WAIT_MS;
  for (; ; await sleep(AGAIN_MS, { signal })) {
    const failures: string[] = [];
    for (const address of addresses) {
      signal?.throwIfAborted();
      try {
        return await confirm(self, (question) => askPeer(certificates, address, question, ASK_MS));
      } catch (failure) {
        failures.push(`${address}: ${messageOf(failure)}`);
      }
    }
    if (performance.now() < deadlineMs) continue;
    const remedy = 'Start the other servers first, put the file back, or restore a backup';
    throw withAdvice(error, `No majority can rebuild the file (${failures.join('; ')}). ${remedy}`);
  }
}

async function confirm(
  self: Omit<Member, 'place'>,
  ask: (question: object) => ReturnType<typeof askPeer>,
): Promise<Confirmation> {
  const cluster = introductionIn(await ask(WHO))?.cluster;
  if (cluster == null) throw new Error('it has no cluster');
  const { layout: known = {} } = await ask({ type: 'layout', cluster, number: -1 });
  const listed = serverIn(known as StoreLayout, self.name);
  if (listed?.disk !== self.disk) throw new Error('its cluster does not list this data directory');
  // One server's layout may be out of date. A repeated join changes nothing, but the controller
  // commits it, and returns the current layout.
  const { place } = listed;
  const { layout } = await ask({ type: 'join', ...self, place });
  return { cluster, place, layout: layout as StoreLayout };
}
