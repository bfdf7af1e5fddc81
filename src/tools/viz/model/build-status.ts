/** The protocol between `conclave playground`, the page's reloader and the visualizer. */

/** The document that the reloader polls. */
export interface BuildStatus {
  /** Identifies the sources of the page that is served. */
  readonly version: string;
  /** With `isPending`, the banner reports a slow build instead of a failure. */
  readonly error?: { readonly title: string; readonly text: string; readonly isPending?: true };
}

export const STATUS_PATH = '/build-status';

/** The reloader dispatches this event on the window, so that the visualizer saves its run. */
export const BEFORE_RELOAD = 'conclave-reload';
