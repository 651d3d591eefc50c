// Places: members of a sorted set whose scores are positions on the earth.
'use strict';

const { invalid } = require('../errors');
const { isKey } = require('../keys');
const { listOf, pairsOf, positive, required, run, storeOf } = require('./base');

const positionOf = (at) =>
  required('a position', { longitude: at?.longitude, latitude: at?.latitude });

function areaOf({ radius, width, height }) {
  if (width === undefined && height === undefined) return required('an area', { radius });
  if (radius !== undefined) throw invalid('an area is { radius } or { width, height }, not both');
  return { inBox: true, ...required('an area', { width, height }) };
}

function searchOf(center, area, limit, descending) {
  return {
    ...(isKey(center) ? { fromMember: center } : positionOf(center)),
    ...areaOf(area),
    limit: positive('limit', limit),
    order: descending ? 'GEO_FARTHEST' : 'GEO_NEAREST',
  };
}

const methods = {
  async geoAdd(key, positions, options = {}) {
    const places = pairsOf(positions).map(([member, at]) => ({ member, ...positionOf(at) }));
    return Number((await run(this, 'geoAdd', { key, places }, options)).added);
  },

  async geoGet(key, members, options = {}) {
    return (await run(this, 'geoGet', { key, members: listOf(members) }, options)).places;
  },

  async geoSearch(key, center, area, { limit, descending, ...options } = {}) {
    const fields = { key, ...searchOf(center, area, limit, descending) };
    return (await run(this, 'geoSearch', fields, options)).places;
  },

  async geoSearchStore(store, key, center, area, { limit, descending, ...options } = {}) {
    const fields = { store: storeOf(store), key, ...searchOf(center, area, limit, descending) };
    return Number((await run(this, 'geoSearch', fields, options)).stored);
  },
};

module.exports = { methods };
