/**
 * Decides whether a stream gets coloured output. We use picocolors because it has no dependencies
 * and loads in under 1 ms.
 */
import picocolors from 'picocolors';

export type Colours = ReturnType<typeof picocolors.createColors>;

export interface ColourOptions {
  readonly isTerminal: boolean;
  readonly env: NodeJS.ProcessEnv;
  /** `--no-color` was given. */
  readonly isPlain: boolean;
}

/** A non-empty NO_COLOR overrides FORCE_COLOR. If neither is set, only terminals get colours. */
export function wantsColour({ isTerminal, env, isPlain }: ColourOptions): boolean {
  if (isPlain || env['NO_COLOR']) return false;
  if (env['FORCE_COLOR']) return env['FORCE_COLOR'] !== '0';
  return isTerminal && env['TERM'] !== 'dumb';
}

export function coloursFor(options: ColourOptions): Colours {
  return picocolors.createColors(wantsColour(options));
}
