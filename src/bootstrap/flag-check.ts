/**
 * Compares the options of a restarting member with its data directory. The directory determines the
 * server's identity and its peers' addresses. Without this check, options that contradict the
 * directory would be silently ignored.
 *
 * Two sets of options are always accepted: those of the first start, even if the cluster has
 * changed since, and those that describe the cluster as it is now.
 */
import { usage } from '../support/errors.js';
import type { Member } from './introduction.js';

/** The options that say where the servers are. Every address is a normalized `HOST:PORT`. */
export interface AddressFlags {
  readonly join: readonly string[];
  readonly peerPort: number;
  readonly advertise?: string;
}

/** What a data directory says about its server. */
export interface StoredMember {
  readonly dataDir: string;
  readonly name: string;
  /** The address at which the peers dial this server. */
  readonly place: string;
  /** The addresses of the other current members. */
  readonly peers: readonly Member['place'][];
  /** The options of the first start. Undefined if an older release created the directory. */
  readonly first: AddressFlags | undefined;
}

/** Throws `USAGE` if `--name` is given and is not the stored name. */
export function assertSameName(dataDir: string, stored: string, given: string | undefined): void {
  if (given === undefined || given === stored) return;
  const mismatch = `--name is '${given}', but ${dataDir} belongs to server '${stored}'`;
  throw usage(`${mismatch}: use --name ${stored}, or another data directory`);
}

/**
 * Throws `USAGE` if the options contradict the directory, and returns a warning if they are only
 * suspicious. If the directory has no record of the first start's options, a contradiction also
 * returns a warning. The original command line may have relied on port forwarding or on another
 * name for a host.
 */
export function checkAddressFlags(given: AddressFlags, stored: StoredMember): string | undefined {
  const mismatch = ownAddressMismatch(given, stored) ?? clusterMismatch(given, stored);
  if (mismatch !== undefined && stored.first !== undefined) throw usage(mismatch);
  if (mismatch !== undefined) return mismatch;
  const unknown = unknownAddresses(given, stored);
  if (unknown.length === 0) return undefined;
  const ignored = `ignoring ${unknown.join(',')} in --join`;
  return `${ignored}: ${stored.dataDir} has no member there (see 'conclave admin servers')`;
}

/** Detects options that give this server a different address from the one its peers dial. */
function ownAddressMismatch(given: AddressFlags, stored: StoredMember): string | undefined {
  const { dataDir, name, place, first } = stored;
  const mismatch = (flag: string, fix: string): string =>
    `${flag}, but according to ${dataDir} the other servers know '${name}' at ${place}: ${fix}, ` +
    `or move the server by starting it empty after 'conclave admin replace ${name} ${name}'`;
  const { advertise, peerPort, join } = given;
  if (advertise !== undefined && advertise !== place && advertise !== first?.advertise) {
    return mismatch(`--advertise is ${advertise}`, `use --advertise ${place}`);
  }
  const port = Number(place.slice(place.lastIndexOf(':') + 1));
  // If `--advertise` is new and names the address that the peers dial, assume that this address is
  // forwarded to `--peer-port`.
  const isForwarded = advertise === place && advertise !== first?.advertise;
  if (peerPort !== port && peerPort !== first?.peerPort && !isForwarded) {
    return mismatch(`--peer-port is ${peerPort}`, `use --peer-port ${first?.peerPort ?? port}`);
  }
  const unknown = unknownAddresses(given, stored);
  if (first?.join.includes(place) === true && !join.includes(place) && unknown.length > 0) {
    const flag = `--join lists ${unknown.join(',')} instead of this server`;
    return mismatch(flag, `use --join ${memberList(stored)}`);
  }
  return undefined;
}

/** Detects a `--join` list for another cluster: it has unknown servers and none of the peers. */
function clusterMismatch(given: AddressFlags, stored: StoredMember): string | undefined {
  const { dataDir, place, peers } = stored;
  if (unknownAddresses(given, stored).length === 0) return undefined;
  // A cluster of one may list the servers that are about to join it.
  const expected = peers.length === 0 ? [place] : peers;
  if (given.join.some((address) => expected.includes(address))) return undefined;
  const members = memberList(stored);
  const mismatch = `--join is ${given.join.join(',')}, but ${dataDir} belongs to the cluster`;
  return `${mismatch} ${members}: use that list, or an empty directory to join another cluster`;
}

/** The `--join` addresses that belong to no member and were not listed at the first start. */
function unknownAddresses({ join }: AddressFlags, { place, peers, first }: StoredMember): string[] {
  const known = [place, ...peers, ...(first?.join ?? [])];
  return join.filter((address) => !known.includes(address));
}

function memberList({ place, peers }: StoredMember): string {
  return [place, ...peers].sort().join(',');
}
