/**
 * Rebuilds a member's corrupt or missing `shards.json`, `cluster.json` and `sessions.json` from its
 * cluster. None of them holds a vote or an entry. The name and the disk id in `server.json` say
 * which member this is.
 *
 * From cluster version 5 on, each JSON file except `conclave-data.json` has a checksum. A copy of a
 * corrupt file stays in `retired/`.
 *
 * `sessions.json` has the session TTL, and a replay with another TTL could skip writes. The server
 * that passes on the controller's confirmation must therefore run with this server's TTL. No
 * replica starts before that, so two servers without the file cannot confirm each other.
 */
import { existsSync } from 'node:fs';
import { join } from 'node:path';
import { RUNNING_VERSION_MIN } from '../../../actors/cluster-version.js';
import { type StoreLayout, serverIn } from '../../../machines/topology/layout.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { readServerFile } from '../../runtime/gateway/identity-file.js';
import { isDataLost } from '../../runtime/storage/corruption.js';
import { CLUSTER_FILE } from '../../runtime/storage/directory/data-directory.js';
import { withAdvice } from '../../runtime/storage/directory/replica-check.js';
import { keepCorruptFile } from '../../runtime/storage/directory/retired-files.js';
import {
  hasLayout,
  LAYOUT_FILES,
  writeLayoutFile,
} from '../../runtime/storage/files/layout-file.js';
import { metadataMissing, rebuiltNotice } from '../../runtime/storage/files/metadata-errors.js';
import { type ConclaveError, messageOf } from '../../runtime/support/errors.js';
import { performance, sleep, unixMs } from '../../runtime/support/timers.js';
import { BACKUP_FILE } from '../backup/pending-restore.js';
import { askPeer } from '../identity/ask-peer.js';
import {
  readSessionTtl,
  SESSIONS_FILE,
  sessionTtlRemedy,
  stateSettingsOf,
  writeSessionTtl,
} from '../replicas/session-ttl.js';
import { hasStoreRun } from '../topology/new-replicas.js';
import { NEWEST_LAYOUT } from '../topology/newest-layout.js';
import { readStoreLayout } from '../topology/sharded-layout.js';
import { readClusterFile, writeClusterFile } from './cluster-file.js';
import { type Introduction, introductionIn, type Member, versionOf, WHO } from './introduction.js';

/** The time that the other servers get to start. */
const WAIT_MS = 10_000;
/** Long enough to skip one dead IP address of a host name and reach a distant server. */
const ASK_MS = 4_000;
const AGAIN_MS = 250;

interface RebuildOptions {
  readonly dataDir: string;
  readonly certs?: string;
  readonly sessionTtlMicros: number;
  readonly signal: AbortSignal | undefined;
  readonly warn: (message: string, event?: 'file_rebuilt') => void;
}

/** The facts that the cluster must confirm. */
interface OwnFacts extends Omit<Member, 'place'> {
  /** Set if `sessions.json` is lost: the TTL with which this server was started. */
  readonly sessionTtlMicros: number | undefined;
}

interface Confirmation {
  readonly cluster: string;
  readonly layout: StoreLayout;
  /** This server's address in the layout. */
  readonly place: string;
}

/**
 * Does nothing if the files are intact. Rejects with `DATA_CORRUPT` or `DATA_MISSING`, without a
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
  if (own === undefined || Object.keys(own.known).length === 0) {
    // This server has never had a peer. For a lost TTL, `pinSessionTtl` gives the better advice.
    if (first === lost.get(SESSIONS_FILE)) return;
    throw first;
  }
  const sessionTtlMicros = lost.has(SESSIONS_FILE) ? options.sessionTtlMicros : undefined;
  const self = { name: own.server, disk: own.id, sessionTtlMicros };
  const { cluster, layout, place } = await untilConfirmed(options, addresses, self, first);
  for (const [file, error] of lost) {
    const kept = keepCorruptFile(dataDir, file, unixMs());
    if (file === CLUSTER_FILE) {
      // The lost file may have recorded a move, so the replicas must catch up before they vote.
      const whereabouts = { place, join: addresses, addresses: {}, mayBeOutdated: true };
      const members = layout.servers as readonly Member[];
      writeClusterFile(dataDir, { cluster, name: self.name, members, whereabouts }, true);
    } else if (file === SESSIONS_FILE) {
      writeSessionTtl(dataDir, options.sessionTtlMicros);
    } else {
      // Any listed replica may have voted, so unlike `writeStoreLayout` this allows no new log.
      writeLayoutFile(join(dataDir, file), layout);
    }
    warn(rebuiltNotice(error, kept), 'file_rebuilt');
  }
}

/** Whether the other files show that the directory had a `cluster.json`, which is now lost. */
export function hasLostClusterFile(dataDir: string): boolean {
  return lostFilesIn(dataDir).has(CLUSTER_FILE);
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
  read(SESSIONS_FILE, readSessionTtl);
  return lost;
}

async function untilConfirmed(
  { certs, signal }: RebuildOptions,
  addresses: readonly string[],
  self: OwnFacts,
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
    const advice = [
      `No majority can rebuild the file (${failures.join('; ')})`,
      'Start the other servers first, put the file back, or restore a backup',
    ];
    if (self.sessionTtlMicros !== undefined) advice.push(sessionTtlRemedy(self.sessionTtlMicros));
    throw withAdvice(error, advice.join('. '));
  }
}

async function confirm(
  { name, disk, sessionTtlMicros }: OwnFacts,
  ask: (question: object) => ReturnType<typeof askPeer>,
): Promise<Confirmation> {
  const peer = introductionIn(await ask(WHO));
  if (peer?.cluster == null) throw new Error('it has no cluster');
  const { cluster } = peer;
  if (sessionTtlMicros !== undefined) assertSameTtl(peer, sessionTtlMicros);
  const layout = (await ask({ type: NEWEST_LAYOUT, cluster }))['layout'] as StoreLayout | undefined;
  if (layout === undefined) throw new Error('it is still starting');
  const listed = serverIn(layout, name);
  if (listed?.disk !== disk) throw new Error('its cluster does not list this data directory');
  return { cluster, layout, place: listed.place };
}

/**
 * A running peer has the TTL of its own intact file. That is the TTL of the controller's majority,
 * because servers with different values do not connect.
 */
function assertSameTtl(peer: Introduction, sessionTtlMicros: number): void {
  const { stateSettings } = peer;
  const own = stateSettingsOf({ sessionTtlMicros });
  if (versionOf(peer) < RUNNING_VERSION_MIN) throw new Error('it has not been upgraded');
  if (stateSettings !== own)
    throw new Error(`it runs with ${stateSettings}, and this server with ${own}`);
}
