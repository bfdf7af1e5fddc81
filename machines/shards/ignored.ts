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

const stale = 'The reply is about a copy that is lost or already committed.';
const notRequested = 'No such request is in flight.';
const started = 'The move has already started.';
const noCopy = { chunkReceived: stale, copyLost: stale, sourceFrozen: stale };
const committed = { ...noCopy, started, copyOpened: stale, shardCommitted: 'A repeated event.' };

export const ignoredByMove: Ignored = {
  queued: {
    tick: 'The move has not started.',
    copyOpened: notRequested,
    chunkReceived: notRequested,
    copyLost: notRequested,
    sourceFrozen: notRequested,
    sourceDeleted: notRequested,
  },
  opening: { ...noCopy, started, sourceDeleted: notRequested },
  fetching: { started, copyOpened: notRequested, sourceDeleted: notRequested },
  'fetching.copying': { sourceFrozen: notRequested },
  'fetching.catchingUp': { sourceFrozen: notRequested },
  'fetching.draining': { sourceFrozen: notRequested },
  releasing: committed,
  finishing: { ...committed, sourceDeleted: notRequested },
};

const follower = 'Only the leader moves shards.';
const overtaken = "An earlier leader's entry has advanced the group since the query.";
const replies = { configurationFound: overtaken, nothingFound: overtaken };

const announced = 'The controller repeats the announcement until the group has settled.';

export const ignoredByMover: Ignored = {
  standby: {
    steppedDown: follower,
    groupSettled: follower,
    shardsMoving: follower,
    configurationFound: follower,
    nothingFound: follower,
    announced: follower,
  },
  leading: { elected: 'The replica is already the leader.' },
  'leading.waiting': replies,
  'leading.querying': { groupSettled: 'The query is in flight.', announced },
  'leading.proposing': { ...replies, announced },
  'leading.migrating': { ...replies, announced },
};
