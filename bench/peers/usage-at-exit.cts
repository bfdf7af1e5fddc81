/**
 * Loaded before a command (`--require`): adds a line with the processor seconds and the peak of
 * resident megabytes of its process to the file `USAGE_FILE`. For processes that others start.
 */
if (require('node:worker_threads').isMainThread) {
  process.on('exit', () => {
    const { userCPUTime, systemCPUTime, maxRSS } = process.resourceUsage();
    const line = `${(userCPUTime + systemCPUTime) / 1e6} ${(maxRSS * 1024) / 1e6}\n`;
    require('node:fs').appendFileSync(process.env['USAGE_FILE'], line);
  });
}
