/** The data that the command embeds in the player's page. */
import type { Bundle } from './bundle.js';
import type { FoundChart } from './exports.js';

export const PLAYER_DATA_ID = 'gallery:player';

export interface PlayedChart extends Pick<FoundChart, 'exported'> {
  /** The result of `gapsText`. */
  readonly gaps: string | undefined;
  /** An index into `modules`, or -1 for JSON. */
  readonly module: number;
  /** The lines that list the stand-ins, if the file needs `MachineWatch`. */
  readonly replaced: readonly string[] | undefined;
}

export interface PlayerData {
  /** In the gallery's order, null for a built-in chart. */
  readonly charts: readonly (PlayedChart | null)[];
  /** Each module's code, or the reason why it could not be bundled. */
  readonly modules: readonly (Bundle | string)[];
  /** Present if a server watches the files. See `BuildStatus`. */
  readonly version: string | undefined;
}
