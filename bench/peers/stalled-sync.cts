/**
 * Preloaded with `--require`, also in worker threads. If the folder `STALL_FOLDER` has a file that
 * is named after this process's id, the next sync deletes the file and takes `STALL_MS` longer.
 */
const fs = require('node:fs');
const trigger = require('node:path').join(process.env['STALL_FOLDER'], String(process.pid));
const { fdatasyncSync } = fs;

function isTriggered(): boolean {
  try {
    if (!fs.existsSync(trigger)) return false;
    fs.unlinkSync(trigger);
    return true;
  } catch {
    // Another thread has taken the stall.
    return false;
  }
}

fs.fdatasyncSync = (fd: number): void => {
  const stallMs = isTriggered() ? Number(process.env['STALL_MS']) : 0;
  if (stallMs > 0) Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, stallMs);
  fdatasyncSync(fd);
};
require('node:module').syncBuiltinESMExports();
