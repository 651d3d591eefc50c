// Sorted sets.
'use strict';

const { checkOptions } = require('../errors');
const { rangeOf } = require('../keys');
const {
  counted,
  listOf,
  nullIfAbsent,
  pairsOf,
  positive,
  required,
  run,
  scan,
  storeOf,
} = require('./base');

const ranks = (first, last) => ({ ranks: required('ranks', { first, last }) });

function scores(min, max, options = {}) {
  required('scores', { min, max });
  checkOptions(options, ['excludeMin', 'excludeMax']);
  return {
    scores: {
      min: { score: min, exclusive: options.excludeMin },
      max: { score: max, exclusive: options.excludeMax },
    },
  };
}

function spanOf(span = ranks(0, -1)) {
  checkOptions(span, ['ranks', 'scores', 'prefix', 'start', 'end']);
  return span.ranks || span.scores ? span : { members: rangeOf(span) };
}

const scoredOf = ([member, score]) => required('zsetAdd', { member, score });

const methods = {
  async zsetAdd(key, members, options = {}) {
    const fields = { key, members: pairsOf(members).map(scoredOf) };
    return Number((await run(this, 'zsetAdd', fields, options)).changed);
  },

  async zsetIncrement(key, member, delta, options = {}) {
    const fields = { key, members: [{ member, score: delta }], increment: true };
    return (await run(this, 'zsetAdd', fields, options)).score;
  },

  zsetRemove(key, members, options = {}) {
    return counted(this, 'zsetRemove', { key, members: listOf(members) }, options);
  },

  async zsetScore(key, member, options = {}) {
    const result = await run(this, 'zsetScore', { key, members: [member] }, options);
    return result.present[0] ? result.scores[0] : null;
  },

  async zsetRank(key, member, options = {}) {
    const result = await run(this, 'zsetRank', { key, member }, options).catch(nullIfAbsent);
    return result && Number(result.rank);
  },

  async *zsetRange(key, { span, offset = 0, ...options } = {}) {
    const fields = { key, span: spanOf(span), offset };
    const next = ({ more, members }, request) =>
      more && { offset: Number(request.offset) + members.length };
    yield* scan(this, 'zsetRange', fields, options, { items: (page) => page.members, next });
  },

  async zsetRangeStore(store, key, { span, limit, ...options } = {}) {
    const fields = {
      store: storeOf(store),
      key,
      span: spanOf(span),
      limit: positive('limit', limit),
    };
    return Number((await run(this, 'zsetRange', fields, options)).stored);
  },

  zsetCount(key, { span, ...options } = {}) {
    return counted(this, 'zsetCount', { key, span: spanOf(span) }, options);
  },

  async zsetPop(keys, { count = 1, ...options } = {}) {
    const fields = { keys: listOf(keys), count: positive('count', count) };
    const result = await run(this, 'zsetPop', fields, options).catch(nullIfAbsent);
    return result?.members.length ? { key: result.key, items: result.members } : null;
  },

  zsetRemoveRange(key, span, options = {}) {
    return counted(this, 'zsetRemoveRange', { key, span: spanOf(span) }, options);
  },

  async zsetRandom(key, { count = 1, ...options } = {}) {
    const fields = { key, count: positive('count', count) };
    return (await run(this, 'zsetRandom', fields, options)).members;
  },

  async zsetCombine(combination, keys, options = {}) {
    return (await run(this, 'zsetCombine', { combination, keys: listOf(keys) }, options)).members;
  },

  async zsetCombineStore(store, combination, keys, options = {}) {
    const fields = { store: storeOf(store), combination, keys: listOf(keys) };
    return Number((await run(this, 'zsetCombine', fields, options)).stored);
  },
};

module.exports = { methods, ranks, scores };
