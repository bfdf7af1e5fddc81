/** The events that each shard state ignores on purpose, with the reason. */
import type { Ignored } from '../chart.js';

const copy = 'The event is a duplicate, or does not apply to a shard in this state.';
const notItsTurn = 'A configuration starts only when all shards are settled (J4).';
const stays = 'The shard is not moving.';
const own = 'The group already owns the shard.';
const elsewhere = 'The group does not own the shard.';

const moving = { gained: notItsTurn, lost: notItsTurn, configurationEnded: notItsTurn };

export const ignoredByShard: Ignored = {
  absent: {
    lost: elsewhere,
    freezeAsked: copy,
    chunkCame: copy,
    sourceDeleted: copy,
    deleteAsked: copy,
    configurationEnded: stays,
  },
  pulling: { ...moving, freezeAsked: copy, sourceDeleted: copy, deleteAsked: copy },
  installing: { ...moving, freezeAsked: copy, sourceDeleted: copy, deleteAsked: copy },
  claiming: { ...moving, freezeAsked: copy, chunkCame: copy, deleteAsked: copy },
  serving: {
    gained: own,
    freezeAsked: copy,
    chunkCame: copy,
    sourceDeleted: copy,
    deleteAsked: copy,
    configurationEnded: stays,
  },
  offered: {
    ...moving,
    chunkCame: copy,
    sourceDeleted: copy,
    deleteAsked: 'The new owner cannot have the whole shard before it is frozen.',
  },
  frozen: { ...moving, freezeAsked: copy, chunkCame: copy, sourceDeleted: copy },
  deleting: {
    gained: 'The current configuration must end first.',
    lost: elsewhere,
    freezeAsked: copy,
    chunkCame: copy,
    sourceDeleted: copy,
    deleteAsked: copy,
  },
};
