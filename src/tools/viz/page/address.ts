/** Keeps the page's address in step with the open run, so that a reload opens that run again. */

/** Matches a URL whose fragment has the token of a server. */
export const WITH_TOKEN = /#(t|trace|durable)=/;

/** The fragment that names the open run. The election view has its own, and keeps the run open. */
let fragmentOfRun = '';

export function runFragment(): string {
  return fragmentOfRun;
}

/** Records the open run's fragment without changing the address. */
export function setRunFragment(fragment: string): void {
  fragmentOfRun = fragment;
}

/** Does nothing on a server's page, which cannot be loaded without its token. */
export function setAddress(fragment: string): void {
  if (WITH_TOKEN.test(location.hash)) return;
  history.replaceState(null, '', `#${fragment}`);
  setRunFragment(fragment);
}
