/** The protocol between `conclave playground`, the page's reloader and the visualizer. */
import type { UserCode } from '../../labs/user-raft.js';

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

/** The id of the element that holds `OwnRaftData` as JSON. */
export const OWN_RAFT_ID = 'own-raft';

/** A user's Raft, which `conclave lab` and `conclave playground` embed in the visualizer. */
export interface OwnRaftData {
  /** The name of the file. */
  readonly name: string;
  /** Undefined if the file has not compiled yet. */
  readonly code: UserCode | undefined;
  /** Present if a server watches the file. See `BuildStatus`. */
  readonly version?: string;
}
