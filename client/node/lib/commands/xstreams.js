// Stream keys and their consumer groups.
'use strict';

const { invalid } = require('../errors');
const { counted, inputOf, instead, listOf, pairsOf, positive, run, scan } = require('./base');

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

const toIds = (ids) => listOf(ids).map((id) => toId(id));
const startOf = (after) => (after === '$' ? { atEnd: true } : { lastId: toId(after) });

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

async function claim(client, fields, options) {
  const result = await run(client, 'groupClaim', fields, options);
  const next = textOfId(result.next);
  return {
    entries: result.entries.map((entry) => entryOf(entry, Buffer.from(fields.key))),
    deleted: result.deleted.map(textOfId),
    next: next === '0-0' ? null : next,
  };
}

function deliveryOf({ id, consumer, deliveredMs, deliveries }, nowMs) {
  const idleMs = Math.max(Number(nowMs - deliveredMs), 0);
  return { id: textOfId(id), consumer, idleMs, deliveries: Number(deliveries) };
}

const methods = {
  async xadd(key, fields, { id, maxLength, minId, approximate, ...options } = {}) {
    const add = {
      key,
      pairs: (Array.isArray(fields) ? fields : pairsOf(fields)).flat(),
      id: id === undefined ? undefined : toId(id),
      trim: retentionOf({ maxLength, minId, approximate }),
    };
    const result = await run(this, 'streamAdd', add, options);
    return result.id && textOfId(result.id);
  },

  xtrim(key, { maxLength, minId, approximate, ...options } = {}) {
    const trim = retentionOf({ maxLength, minId, approximate });
    if (!trim) throw invalid('xtrim needs the option maxLength or minId');
    return counted(this, 'streamTrim', { key, trim }, options);
  },

  xdel(key, ids, options = {}) {
    return counted(this, 'streamDelete', { key, ids: toIds(ids) }, options);
  },

  async xsetid(key, lastId, options = {}) {
    await run(this, 'streamSet', { key, lastId: toId(lastId) }, options);
  },

  xlen(key, options = {}) {
    return counted(this, 'streamLen', { key }, options);
  },

  async *xrange(key, { min = 0, max, ...options } = {}) {
    const fields = { key, min: toId(min) };
    if (max !== undefined) fields.max = toId(max, ID_PART_MAX);
    const items = ({ entries }) => entries.map((entry) => entryOf(entry, Buffer.from(key)));
    const next = ({ entries, more }, { limit }) => {
      if (!more && entries.length < limit) return null;
      const id = neighbour(entries.at(-1)?.id, options.descending ? -1n : 1n);
      return id && { [options.descending ? 'max' : 'min']: id };
    };
    yield* scan(this, 'streamRange', fields, options, { items, next });
  },

  async xread(after, options = {}) {
    const places = pairsOf(after);
    const fields = {
      keys: places.map(([key]) => key),
      positions: places.map(([, id]) => positionOf(id)),
    };
    return entriesOfRead(run(this, 'streamRead', fields, options));
  },

  xinfo(key, options = {}) {
    const detail = options.group === undefined ? 'INFO_GROUPS' : 'INFO_CONSUMERS';
    return run(this, 'streamInfo', { key, detail }, options);
  },

  async *xdump(key, options = {}) {
    yield* scan(this, 'streamDump', { key }, options, { items: (page) => [page.content] });
  },

  xload(key, piece, options = {}) {
    return counted(this, 'streamLoad', { key, content: inputOf(piece) }, options);
  },

  xgroupCreate(key, group, { after = 0, ...options } = {}) {
    const fields = { key, group, action: 'GROUP_CREATE', ...startOf(after) };
    return run(this, 'groupSet', fields, options).then(() => true, instead('EXISTS', false));
  },

  async xgroupSetid(key, group, after, options = {}) {
    await run(this, 'groupSet', { key, group, action: 'GROUP_MOVE', ...startOf(after) }, options);
  },

  async xgroupDestroy(key, group, options = {}) {
    return (await run(this, 'groupSet', { key, group, action: 'GROUP_DESTROY' }, options)).done;
  },

  xgroupDelconsumer(key, group, consumer, options = {}) {
    return counted(this, 'groupConsumer', { key, group, consumer, remove: true }, options);
  },

  async xreadgroup(group, consumer, keys, { pendingAfter = '$', ...options } = {}) {
    const positions = listOf(keys).map(() => positionOf(pendingAfter));
    const fields = { keys: listOf(keys), positions, group, consumer };
    return entriesOfRead(run(this, 'groupRead', fields, options));
  },

  xack(key, group, ids, options = {}) {
    return counted(this, 'groupAck', { key, group, ids: toIds(ids) }, options);
  },

  xclaim(key, group, consumer, ids, options = {}) {
    return claim(this, { key, group, consumer, ids: toIds(ids) }, options);
  },

  xautoclaim(key, group, consumer, { start = 0, limit = 100, ...options } = {}) {
    const fields = { key, group, consumer, start: toId(start), scan: positive('limit', limit) };
    return claim(this, fields, options);
  },

  async *xpending(key, group, options = {}) {
    const items = ({ pending, nowMs }) => pending.map((one) => deliveryOf(one, nowMs));
    const next = (page, { limit }) => {
      const min = page.next ?? neighbour(page.pending[limit - 1]?.id, 1n);
      return min && { min };
    };
    yield* scan(this, 'groupPending', { key, group }, options, { items, next });
  },
};

module.exports = { methods };
