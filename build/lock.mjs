/** A lock file, so that commands in two terminals do not build at the same time. */
import { rmSync, statSync, utimesSync, writeFileSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { contentOf, ROOT } from './sources.mjs';

const POLL_MS = 200;
/** The holder renews the file's time. The lease ends a lock whose process id has been reused. */
const LEASE_MS = 30_000;

function isAbandoned(path) {
  const stats = statSync(ROOT + path, { throwIfNoEntry: false });
  if (stats === undefined) return false;
  try {
    // Signal 0 only tests for the process. The file is empty for a moment after its creation.
    process.kill(Number(contentOf(path)) || process.pid, 0);
  } catch (error) {
    if (error.code === 'ESRCH') return true;
  }
  return Math.abs(Date.now() - stats.mtimeMs) > LEASE_MS;
}

function tryLock(path) {
  if (isAbandoned(path)) rmSync(ROOT + path, { force: true });
  try {
    writeFileSync(ROOT + path, String(process.pid), { flag: 'wx' });
    return true;
  } catch (error) {
    if (error.code === 'EEXIST') return false;
    throw error;
  }
}

export async function withLock(path, work) {
  while (!tryLock(path)) await sleep(POLL_MS);
  const renewal = setInterval(() => utimesSync(ROOT + path, new Date(), new Date()), LEASE_MS / 10);
  try {
    await work();
  } finally {
    clearInterval(renewal);
    rmSync(ROOT + path, { force: true });
  }
}
