/** The protocol between `conclave playground`, the page's reloader and the visualizer. */
import type { UserCode } from '../../labs/user-raft.js';
import type { RunOptions } from '../../sim/prepared-run.js';
import type { Bundle } from '../play/bundle.js';

/** The document that the reloader polls. */
export interface BuildStatus {
  /** Identifies the sources of the page that is served. */
  readonly version: string;
  /** With `isPending`, the banner reports a slow build instead of a failure. */
  readonly error?: { readonly title: string; readonly text: string; readonly isPending?: true };
  /** For a user's system, the result of `conclave sim`. Absent until the search has ended. */
  readonly search?: SystemSearch;
}

export type SystemSearch =
  | {
      readonly type: 'passed' | 'stopped';
      readonly text: string;
      /** The states that no run has reached, as `conclave sim` names them. */
      readonly unreached?: readonly string[];
    }
  | {
      readonly type: 'failed';
      readonly text: string;
      readonly story: readonly string[];
      readonly sentences: readonly string[];
      readonly run: Pick<RunOptions, 'seed' | 'keep' | 'variant'>;
    };

export const STATUS_PATH = '/build-status';
/** The recording of the failure that the search of a user's system has found. */
export const FAILURE_PAGE = 'failure.html';

/** The `Variables` of a user's system. They are not in the page, which the user may save. */
export const VARIABLES_FILE = 'variables.json';

/** The environment variables that a module reads while it starts. An unset one is null. */
export type Variables = Readonly<Record<string, string | null>>;

/** The reloader dispatches this event on the window, so that the visualizer saves its run. */
export const BEFORE_RELOAD = 'conclave-reload';

/** The id of the element that holds `OwnCodeData` as JSON. */
export const OWN_CODE_ID = 'own-raft';

/** A user's code, which `conclave lab` and `conclave playground` embed in the visualizer. */
export interface OwnCodeData {
  /** The name of the file. */
  readonly name: string;
  /** Undefined if the file is no Raft, or has not compiled yet. */
  readonly code?: UserCode | undefined;
  /** Present if the file is a module of `defineSystem`. */
  readonly system?: Bundle;
  /** Present if a server watches the file. See `BuildStatus`. */
  readonly version?: string;
}
