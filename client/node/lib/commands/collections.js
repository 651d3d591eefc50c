// Hashes, lists and sets. An absent key is an empty collection.
'use strict';

const {
  counted,
  listOf,
  nullIfAbsent,
  optionalValues,
  pairsOf,
  positive,
  run,
  scan,
  storeOf,
} = require('./base');

const TTL_OF_ABSENT_FIELD = -2n;

const fieldsOf = ({ fields }) => fields.map(({ name, value }) => [name, value]);
const elementsOf = ({ elements }) => elements;
const firstOf = ({ elements }) => elements[0] ?? null;

const methods = {
  hashSet(key, values, { ttlMs, ...options } = {}) {
    const fields = pairsOf(values).map(([name, value]) => ({ name, value, ttlMs }));
    return counted(this, 'hashSet', { key, fields }, options);
  },

  async hashGet(key, field, options = {}) {
    const { present, values } = await run(this, 'hashGet', { key, fields: [field] }, options);
    return present[0] ? values[0] : null;
  },

  hashGetMany(key, fields, options = {}) {
    return run(this, 'hashGet', { key, fields: listOf(fields) }, options).then(optionalValues);
  },

  hashGetAll(key, options = {}) {
    return run(this, 'hashGetAll', { key }, options).then(fieldsOf);
  },

  hashDelete(key, fields, options = {}) {
    return counted(this, 'hashDelete', { key, fields: listOf(fields) }, options);
  },

  async hashExists(key, field, options = {}) {
    return (await run(this, 'hashExists', { key, fields: [field] }, options)).present[0];
  },

  hashLen(key, options = {}) {
    return counted(this, 'hashLen', { key }, options);
  },

  async hashAdd(key, field, delta, options = {}) {
    return (await run(this, 'hashAdd', { key, field, delta }, options)).value;
  },

  async *hashScan(key, options = {}) {
    yield* scan(this, 'hashScan', { key }, options, { items: fieldsOf });
  },

  async *hashNames(key, options = {}) {
    yield* scan(this, 'hashNames', { key }, options, { items: elementsOf });
  },

  hashRandom(key, { count = 1, ...options } = {}) {
    return run(this, 'hashRandom', { key, count: positive('count', count) }, options).then(
      fieldsOf,
    );
  },

  async hashExpire(key, fields, options = {}) {
    const { numbers } = await run(this, 'hashExpire', { key, fields: listOf(fields) }, options);
    return numbers.map((outcome) => outcome > 0n);
  },

  async hashTtl(key, fields, options = {}) {
    const names = listOf(fields);
    const { numbers } = await run(this, 'hashTtl', { key, fields: names }, options);
    return numbers.flatMap((ms, i) =>
      ms === TTL_OF_ABSENT_FIELD ? [] : [[Buffer.from(names[i]), ms < 0n ? null : Number(ms)]],
    );
  },

  listPush(key, elements, options = {}) {
    const fields = { key, elements: listOf(elements) };
    return counted(this, 'listPush', fields, { end: 'LIST_RIGHT', ...options });
  },

  listPop(key, options = {}) {
    return run(this, 'listPop', { key, count: 1 }, options).then(firstOf, nullIfAbsent);
  },

  async listPopMany(keys, { count = 1, ...options } = {}) {
    const fields = { keys: listOf(keys), count: positive('count', count) };
    const result = await run(this, 'listPop', fields, options).catch(nullIfAbsent);
    return result?.elements.length ? { key: result.key, items: result.elements } : null;
  },

  listMove(key, to, { end, toEnd = 'LIST_RIGHT', ...options } = {}) {
    return run(this, 'listMove', { key, to, from: end, toEnd }, options).then(
      firstOf,
      nullIfAbsent,
    );
  },

  listRange(key, { last = -1, ...options } = {}) {
    return run(this, 'listRange', { key, last }, options).then(elementsOf);
  },

  listIndex(key, index, options = {}) {
    return run(this, 'listIndex', { key, index }, options).then(firstOf);
  },

  async listSet(key, index, element, options = {}) {
    await run(this, 'listSet', { key, index, element }, options);
  },

  listLen(key, options = {}) {
    return counted(this, 'listLen', { key }, options);
  },

  listInsert(key, pivot, element, options = {}) {
    return counted(this, 'listInsert', { key, pivot, element }, options);
  },

  listRemove(key, element, options = {}) {
    return counted(this, 'listRemove', { key, element }, options);
  },

  listTrim(key, first, last, options = {}) {
    return counted(this, 'listTrim', { key, first, last }, options);
  },

  setAdd(key, members, options = {}) {
    return counted(this, 'setAdd', { key, members: listOf(members) }, options);
  },

  setRemove(key, members, options = {}) {
    return counted(this, 'setRemove', { key, members: listOf(members) }, options);
  },

  async setHas(key, member, options = {}) {
    return (await run(this, 'setHas', { key, members: [member] }, options)).present[0];
  },

  async *setMembers(key, options = {}) {
    yield* scan(this, 'setMembers', { key }, options, { items: elementsOf });
  },

  setLen(key, options = {}) {
    return counted(this, 'setLen', { key }, options);
  },

  setPop(key, { count = 1, ...options } = {}) {
    return run(this, 'setPop', { key, count: positive('count', count) }, options).then(elementsOf);
  },

  setRandom(key, { count = 1, ...options } = {}) {
    return run(this, 'setRandom', { key, count: positive('count', count) }, options).then(
      elementsOf,
    );
  },

  setCombine(combination, keys, options = {}) {
    return run(this, 'setCombine', { combination, keys: listOf(keys) }, options).then(elementsOf);
  },

  async setCombineStore(store, combination, keys, options = {}) {
    const fields = { store: storeOf(store), combination, keys: listOf(keys) };
    return Number((await run(this, 'setCombine', fields, options)).stored);
  },

  sort(key, { limit, ...options } = {}) {
    return run(this, 'sort', { key, limit: positive('limit', limit) }, options).then(
      optionalValues,
    );
  },

  async sortStore(store, key, { limit, ...options } = {}) {
    const fields = { store: storeOf(store), key, limit: positive('limit', limit) };
    return Number((await run(this, 'sort', fields, options)).stored);
  },
};

module.exports = { methods };
