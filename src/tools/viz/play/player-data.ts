/** The data that the command embeds in the player's page. */
import type { Bundle } from './bundle.js';

export const PLAYER_DATA_ID = 'gallery:player';

export interface PlayedChart {
  /** The machine's key in `MachineWatch`, or undefined if the chart is played without code. */
  readonly key: string | undefined;
  /** An index into `modules`. */
  readonly module: number;
  readonly warnings: readonly string[];
  /** The lines that list the stand-ins. */
  readonly replaced: readonly string[];
}

export interface PlayerData {
  /** In the gallery's order, null for a built-in chart. */
  readonly charts: readonly (PlayedChart | null)[];
  readonly modules: readonly Bundle[];
  /** Present if a server watches the files. See `BuildStatus`. */
  readonly version: string | undefined;
}
