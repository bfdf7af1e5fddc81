/**
 * Preloaded with `--require`. At exit, it appends the process's CPU seconds and peak resident
 * megabytes to the file `USAGE_FILE`. This measures processes that another program starts.
 */
if (require('node:worker_threads').isMainThread) {
  process.on('exit', () => {
    const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
    const line = `${(userCPUTime + systemCPUTime) / 1e6} ${(maxRSS * 1024) / 1e6}\n`;
    require('node:fs').appendFileSync(process.env['USAGE_FILE'], line);
  });
}
