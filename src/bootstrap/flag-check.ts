/**
 * Compares the options of a restarting member with its data directory. The directory decides who
 * the server is and where its peers are, so options that contradict it would be silently ignored.
 *
 * The options of the first start always stay valid, however the cluster has changed since. So do
 * options that describe the cluster as it is now.
 */
import { usage } from '../errors.js';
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
 * suspicious. Without a record of the first start a contradiction is only a warning too, because
 * the original command line may have relied on port forwarding or on another name for a host.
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

/** The options put this server at another address than the one its peers dial. */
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
  // A newly added `--advertise` of the known address says that it is forwarded to `--peer-port`.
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

/** `--join` lists unknown servers and none of the peers: it describes another cluster. */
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

/** The addresses in `--join` that are neither members nor from the first start. */
function unknownAddresses({ join }: AddressFlags, { place, peers, first }: StoredMember): string[] {
  const known = [place, ...peers, ...(first?.join ?? [])];
  return join.filter((address) => !known.includes(address));
}

function memberList({ place, peers }: StoredMember): string {
  return [place, ...peers].sort().join(',');
}
