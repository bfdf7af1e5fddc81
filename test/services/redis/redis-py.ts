/** redis-py in its Sentinel mode, from Debian's python3-redis. */
import { execFile, spawnSync } from 'node:child_process';
import { promisify } from 'node:util';

/** Debian's packages are installed for this interpreter only. */
const PYTHON = '/usr/bin/python3';

const PROGRAM = `
import sys
from redis.sentinel import MasterNotFoundError, Sentinel
name, password, *addresses = sys.argv[1:]
options = {'password': password or None}
servers = [tuple(address.split(':')) for address in addresses]
sentinel = Sentinel(servers, sentinel_kwargs=options, **options)
try:
    master = sentinel.master_for(name)
    print(master.info('server')['process_id'])
    sentinel.slave_for(name).ping()
except MasterNotFoundError:
    print(0)
`;

/** The reason to skip a test that needs it, or false. */
export function whyNoRedisPy(): string | false {
  const { status } = spawnSync(PYTHON, ['-c', 'import redis']);
  return status !== 0 && 'redis-py is missing: install the Debian package python3-redis';
}

/** The process id of the master that redis-py connects to, or 0 if it finds none. */
export async function masterOfRedisPy(
  name: string,
  addresses: readonly string[],
  password = '',
): Promise<number> {
  const words = ['-c', PROGRAM, name, password, ...addresses];
  return Number((await promisify(execFile)(PYTHON, words)).stdout);
}
