/**
 * The checks of a cluster member that restarts, before it starts any replica. The server finds its
 * own address, decides which stored addresses it may still contact, and waits while it is in
 * conflict with another cluster.
 */
import { randomUUID } from 'node:crypto';
import { lookup } from 'node:dns/promises';
import { networkInterfaces } from 'node:os';
import { resolve } from 'node:path';
import type { StoreServer } from '../../../machines/topology/layout.js';
import { Certificates } from '../../runtime/gateway/certificates.js';
import { isLoopback, parsePlace } from '../../runtime/gateway/place.js';
import { SocketTransport } from '../../runtime/gateway/socket-transport.js';
import type { Place } from '../../runtime/gateway/transport.js';
import { messageOf, usage } from '../../runtime/support/errors.js';
import { THREAD_LOOP } from '../../runtime/support/event-loop.js';
import { performance, sleep } from '../../runtime/support/timers.js';
import { askPeer, askPeerWith } from '../identity/ask-peer.js';
import { LISTEN_MS, PeerWatch } from '../identity/peer-watch.js';
import { LOCATE, type Whereabouts, whereaboutsAfterStart } from '../identity/rules.js';
import { Lifecycle } from '../replicas/lifecycle.js';
import { removalNotice, withPortAdvice } from '../topology/cluster-member.js';
import { readStoreLayout } from '../topology/sharded-layout.js';
import { openBootstrapListener } from './bootstrap-listener.js';
import { type Membership, writeClusterFile } from './cluster-file.js';
import { introductionIn, WHO } from './introduction.js';
import { assertNamed } from './join-check.js';
import {
  type AddressFlags,
  DNS_WAIT_MS,
  findOwnAddress,
  type OwnAddress,
  type ProbeResult,
  type StoredMember,
} from './own-address.js';

export interface RestartOptions {
  readonly dataDir: string;
  readonly certs?: string;
  readonly flags: AddressFlags;
  readonly listen: Place;
  readonly signal: AbortSignal | undefined;
  readonly warn: (message: string) => void;
  readonly lifecycle?: Lifecycle;
}

/** Long enough to skip one dead IP address of a host name and reach a distant server. */
const PROBE_MS = 4_000;
const PROBE_AGAIN_MS = 250;
const POLL_MS = 10;

/** Rejects with `USAGE`, `LISTEN` or `STORAGE`. */
export async function restartMember(
  options: RestartOptions,
  known: Membership,
): Promise<Membership & { readonly whereabouts: Whereabouts }> {
  const { dataDir, certs, flags, listen, warn, lifecycle = new Lifecycle() } = options;
  const { cluster, name } = known;
  const layout = readStoreLayout(dataDir);
  const all: readonly StoreServer[] = layout?.servers ?? known.members;
  const own = all.find((it) => it.name === name);
  if (own === undefined) throw usage(removalNotice(name));
  const members = all.filter((it) => it !== own);
  const stored = known.whereabouts ?? whereaboutsFromLayout(own, members, flags);
  const certificates = certs === undefined ? undefined : new Certificates(certs);
  const question = { ...WHO, nonce: randomUUID() };
  let watch: PeerWatch | undefined;
  const transport = new SocketTransport(certificates);
  const listener = await openBootstrapListener(transport, listen, async (asked) => {
    if (asked['nonce'] === question.nonce) return { isSelf: true };
    if (asked['type'] === LOCATE && watch !== undefined) return watch.answer(asked);
    throw new Error('it is still starting');
  }).catch(withPortAdvice);
  try {
    const peers = members.map(({ place }) => place);
    const probe = (address: string) => probeAddress(address, question, flags, certificates);
    const found = await ownAddress(
      options,
      { dataDir, cluster, place: stored.place, peers },
      probe,
    );
    const { place } = found;
    if (place !== stored.place) checkMove(options, name, stored.place, place);
    const isConfirmed = found.isUnconfirmed !== true || isGiven(place, flags);
    const whereabouts = whereaboutsAfterStart(stored, { place, join: flags.join, isConfirmed });
    const restoredFrom = layout?.restoredFrom ?? null;
    const self = { cluster, name, place, members, restoredFrom, layout: layout?.number };
    const ask = askPeerWith(certificates);
    const onConflict = (reason: string | undefined): void => {
      lifecycle.setConflict(reason);
      if (reason !== undefined) warn(`not serving: ${reason}`);
    };
    watch = new PeerWatch({ ...whereabouts, loop: THREAD_LOOP, self: () => self, ask, onConflict });
    await untilFreeOfConflicts(watch, lifecycle, members.length === 0, options.signal);
    const membership = { ...known, whereabouts, certs: certs && resolve(certs) };
    const hasChanged = JSON.stringify(membership) !== JSON.stringify(known);
    if (hasChanged) writeClusterFile(dataDir, membership, true);
    return membership;
  } finally {
    watch?.close();
    listener.close();
  }
}

/** A server whose `cluster.json` has no whereabouts has dialled the addresses in the layout. */
function whereaboutsFromLayout(
  { place }: StoreServer,
  members: readonly StoreServer[],
  { join }: AddressFlags,
): Whereabouts {
  const addresses = Object.fromEntries(members.map((it) => [it.name, it.place]));
  return { place, join, addresses, mayBeOutdated: false };
}

function isGiven(address: string, { join, advertise }: AddressFlags): boolean {
  return join.includes(address) || address === advertise;
}

async function ownAddress(
  { flags, signal, warn }: RestartOptions,
  stored: StoredMember,
  probe: (address: string) => Promise<ProbeResult>,
): Promise<OwnAddress> {
  const deadlineMs = performance.now() + DNS_WAIT_MS;
  for (let reported = ''; ; await sleep(PROBE_AGAIN_MS, { signal })) {
    signal?.throwIfAborted();
    const found = await findOwnAddress(flags, stored, probe);
    const message = 'waiting' in found ? found.waiting : found.warning;
    if (message !== undefined && message !== reported) warn(message);
    reported = message ?? '';
    if (!('waiting' in found) || performance.now() >= deadlineMs) return found;
  }
}

/** A stored address may be that of this directory's original, so only a local one is dialled. */
async function probeAddress(
  address: string,
  question: object,
  flags: AddressFlags,
  certificates: Certificates | undefined,
): Promise<ProbeResult> {
  try {
    if (!isGiven(address, flags) && !(await isOwnPort(parsePlace(address), flags))) {
      return { failure: "it is not this machine's peer port" };
    }
    const answer = await askPeer(certificates, address, question, PROBE_MS);
    return answer['isSelf'] === true
      ? 'self'
      : { cluster: introductionIn(answer)?.cluster ?? null };
  } catch (error) {
    return { failure: messageOf(error) };
  }
}

async function isOwnPort({ host, port }: Place, { peerPort }: AddressFlags): Promise<boolean> {
  if (port !== peerPort) return false;
  const own = Object.values(networkInterfaces()).flatMap((it = []) => it.map((it) => it.address));
  const resolved = await lookup(host, { all: true });
  return resolved.some(({ address }) => isLoopback(address) || own.includes(address));
}

function checkMove({ certs, warn }: RestartOptions, name: string, from: string, to: string): void {
  const { host } = parsePlace(to);
  if (certs !== undefined) assertNamed(certs, host);
  else if (!isLoopback(host)) throw usage(`${host} is not on this machine: pass --certs`);
  warn(`server '${name}' has moved from ${from} to ${to}`);
}

/**
 * Asks the other servers once, and waits while there is a conflict. The only member of a cluster
 * could serve at once, so it also listens for the servers of a cluster that expects it.
 */
async function untilFreeOfConflicts(
  watch: PeerWatch,
  lifecycle: Lifecycle,
  isOnlyMember: boolean,
  signal: AbortSignal | undefined,
): Promise<void> {
  const endMs = performance.now() + LISTEN_MS;
  const isListening = () => performance.now() < endMs && (watch.isAsking || isOnlyMember);
  watch.wake(0);
  do await sleep(POLL_MS, { signal });
  while (!signal?.aborted && (lifecycle.state === 'inConflict' || isListening()));
  signal?.throwIfAborted();
}
