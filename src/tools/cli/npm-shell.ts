/**
 * Stops the command when npm's shell exits. `npm start` and `npx` run a command in a shell and
 * forward SIGTERM only to that shell. Some shells, such as dash, do not `exec` the command. The
 * shell would then exit and leave an orphan that still holds its port and data directory.
 */

/** Matches a shell command that runs Conclave, optionally after variable assignments. */
const OWN_COMMAND =
  /^\s*(\w+=\S*\s+)*(node\s.*\bcli[\\/](start|main)\.js\b|['"]?(\S*[\\/])?conclave['"]?(\s|$))/;
const POLL_MS = 250;

/** Whether the npm script runs Conclave in the foreground. */
export function isRunByNpm(script: string | undefined): boolean {
  if (script === undefined) return false;
  // The `&` in a redirection such as `2>&1` does not start a background job.
  const commands = script.replace(/>&|&>/g, '>').split(/&&|\|\||[;|]/);
  // A background job is meant to outlive the shell.
  return !commands.some((it) => it.includes('&')) && commands.some((it) => OWN_COMMAND.test(it));
}

/** Calls `ended` once when the npm shell that started this process exits. */
export function watchShell(ended: () => void): void {
  if (!isRunByNpm(process.env['npm_lifecycle_script'])) return;
  const shell = process.ppid;
  const timer = setInterval(() => {
    if (process.ppid === shell) return;
    clearInterval(timer);
    ended();
  }, POLL_MS);
  timer.unref();
}
