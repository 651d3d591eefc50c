// Stream keys: between the arguments of the client's methods and the messages of kv.proto.
'use strict';

const { invalid } = require('./errors');

const ID_PART_MAX = 2n ** 64n - 1n;

/** Reads "ms-sequence", or "ms" with the given sequence. */
function toId(id, sequence = 0n) {
  const parts = /^(\d+)(?:-(\d+))?$/.exec(id);
  if (!parts) throw invalid(`${id} is no id of an entry: write one such as '1700000000000-0'`);
  return { ms: BigInt(parts[1]), sequence: BigInt(parts[2] ?? sequence) };
}

const textOfId = (id) => `${id?.ms ?? 0}-${id?.sequence ?? 0}`;

/** Returns the id after (1n) or before (-1n) this one, or null if there is none. */
function neighbour(id, step) {
  const n = id ? (id.ms << 64n) + id.sequence + step : -1n;
  return n < 0n || n >> 128n ? null : { ms: n >> 64n, sequence: n & ID_PART_MAX };
}

const pairsOf = (object) => (object[Symbol.iterator] ? [...object] : Object.entries(object));

function entryOf({ id, pairs, deleted }, key) {
  const fields = [];
  for (let i = 0; i + 1 < pairs.length; i += 2) fields.push([pairs[i], pairs[i + 1]]);
  return { key, id: textOfId(id), fields, deleted };
}

function retentionOf({ maxLength, minId, approximate }) {
  if (maxLength === undefined && minId === undefined) return undefined;
  return { maxLength, minId: minId === undefined ? undefined : toId(minId), approximate };
}

const positionOf = (after) => (after === '$' ? { from: 'FROM_NEW' } : { id: toId(after) });

/** Returns the entries of a read. A wait that has ended without an entry has none. */
async function entriesOfRead(reading) {
  try {
    const { streams } = await reading;
    return streams.flatMap(({ key, entries }) => entries.map((entry) => entryOf(entry, key)));
  } catch (error) {
    if (error.code === 'NOT_FOUND' && error.reply?.code === 'DEADLINE') return [];
    throw error;
  }
}

module.exports = {
  ID_PART_MAX,
  entriesOfRead,
  entryOf,
  neighbour,
  pairsOf,
  positionOf,
  retentionOf,
  textOfId,
  toId,
};
