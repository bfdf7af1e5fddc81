/** Keeps the page's address in step with the open run, so that a reload opens that run again. */

/** Matches a URL whose fragment has the token of a server. */
export const WITH_TOKEN = /#(t|trace|durable)=/;

/** Does nothing on a server's page, which cannot be loaded without its token. */
export function setAddress(fragment: string): void {
  if (!WITH_TOKEN.test(location.hash)) history.replaceState(null, '', `#${fragment}`);
}
