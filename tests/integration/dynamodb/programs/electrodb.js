// ElectroDB keeps three kinds of entities in one table, which the first argument names.
const assert = require('node:assert/strict');
const { DynamoDBClient } = require('@aws-sdk/client-dynamodb');
const { Entity, Service } = require('electrodb');

const client = new DynamoDBClient({ endpoint: new URL(process.env.DYNAMODB_ENDPOINT).href });

function entity(name, attributes, indexes = {}) {
  return new Entity({
    model: { entity: name, service: 'harbor', version: '1' },
    attributes: { id: { type: 'string' }, pier: { type: 'string' }, ...attributes },
    indexes: {
      byId: { pk: { field: 'pk', composite: ['id'] }, sk: { field: 'sk', composite: [] } },
      byPier: { index: 'gsi', collection: 'atPier',
        pk: { field: 'gpk', composite: ['pier'] }, sk: { field: 'gsk', composite: ['id'] } },
      ...indexes,
    },
  }, { client, table: process.argv[2] });
}

const ship = entity('ship', { tons: { type: 'number' }, flags: { type: 'set', items: 'string' },
  log: { type: 'list', items: { type: 'string' } } });
const crane = entity('crane', { lifted: { type: 'number' } });
const visit = entity('visit', { day: { type: 'string' }, hour: { type: 'number' } }, {
  byTime: { index: 'times', type: 'composite', pk: { composite: ['pier', 'day'] }, sk: { composite: ['hour', 'id'] } },
});
const harbor = new Service({ ship, crane });
const ids = (entities) => entities.map((one) => one.id);

async function main() {
  await ship.put(['a', 'b', 'c'].map((id) => ({ id, pier: 'north', tons: 10, log: [] }))).go();
  await crane.upsert({ id: 'k', pier: 'south' }).add({ lifted: 1 }).go();
  await assert.rejects(ship.create({ id: 'a', pier: 'north' }).go(), /conditional request failed/);
  const moved = await ship.patch({ id: 'b' }).set({ pier: 'south' }).add({ flags: ['no'] })
    .append({ log: ['moved'] }).go({ response: 'all_new' });
  assert.deepEqual(moved.data, { id: 'b', pier: 'south', tons: 10, flags: ['no'], log: ['moved'] });
  const north = await ship.query.byPier({ pier: 'north' }).go({ order: 'desc', limit: 1, pages: 'all' });
  assert.deepEqual(ids(north.data), ['c', 'a']);
  const { data: south } = await harbor.collections.atPier({ pier: 'south' }).go();
  assert.deepEqual([ids(south.ship), ids(south.crane)], [['b'], ['k']]);

  const unload = () => harbor.transaction.write((all) => [
    all.crane.patch({ id: 'k' }).add({ lifted: 7 }).commit(),
    all.ship.patch({ id: 'b' }).subtract({ tons: 7 }).where(({ tons }, { gte }) => gte(tons, 7)).commit(),
  ]).go();
  assert.equal((await unload()).canceled, false);
  assert.deepEqual((await unload()).data.map((action) => action.code), ['None', 'ConditionalCheckFailed']);
  assert.equal((await crane.get({ id: 'k' }).go()).data.lifted, 8);
  await ship.delete([{ id: 'a' }, { id: 'c' }]).go();
  assert.deepEqual((await ship.scan.go()).data.map((one) => one.tons), [3]);

  const monday = { pier: 'north', day: 'monday' };
  await visit.put([10, 9, 23, 9].map((hour, i) => ({ ...monday, hour, id: `v${i}` }))).go();
  await visit.put({ ...monday, day: 'friday', hour: 9, id: 'other' }).go();
  const found = async (query) => ids((await query.go({ limit: 1, pages: 'all' })).data);
  assert.deepEqual(await found(visit.query.byTime(monday)), ['v1', 'v3', 'v0', 'v2']);
  assert.deepEqual(await found(visit.query.byTime(monday).gte({ hour: 10 })), ['v0', 'v2']);
  assert.deepEqual(await found(visit.query.byTime({ ...monday, hour: 9 }).gt({ id: 'v1' })), ['v3']);
  console.log('done');
}

main();
