// PartiQL through the document client of the JavaScript SDK. Argument: a table with keys p and s.
const assert = require('node:assert/strict');
const { DynamoDB, DuplicateItemException } = require('@aws-sdk/client-dynamodb');
const { DynamoDBDocument } = require('@aws-sdk/lib-dynamodb');

const documents = DynamoDBDocument.from(new DynamoDB({ endpoint: new URL(process.env.DYNAMODB_ENDPOINT).href }));
const table = `"${process.argv[2]}"`;
const v = { huge: 2n ** 100n, bytes: Uint8Array.of(0, 255), units: new Set(['°C']), list: [null, true, ''] };
const insert = (s) => ({ Statement: `INSERT INTO ${table} VALUE {'p': 'a', 's': ?, 'v': ?}`, Parameters: [s, v] });
const onItem = (head, s, rest = '') => ({
  Statement: `${head} WHERE p = ? AND s = ? ${rest}`,
  Parameters: ['a', s],
  ReturnValuesOnConditionCheckFailure: 'ALL_OLD',
});

async function main() {
  await documents.executeStatement(insert(1));
  await assert.rejects(documents.executeStatement(insert(1)), DuplicateItemException);
  const { Responses } = await documents.batchExecuteStatement({
    Statements: [insert(2), onItem(`DELETE FROM ${table}`, 1, 'AND v IS MISSING'), insert(3)] });
  assert.deepEqual(Responses.map((one) => one.Error?.Code), [undefined, 'ConditionalCheckFailed', undefined]);
  assert.deepEqual(Responses[1].Error.Item, { p: 'a', s: 1, v });

  const update = onItem(`UPDATE ${table} SET v.units = set_add(v.units, <<'K'>>)`, 2);
  const canceled = await documents.executeTransaction({ TransactStatements: [update, insert(3)] }).catch((error) => error);
  assert.deepEqual(canceled.CancellationReasons.map((reason) => reason.Code), ['None', 'DuplicateItem']);
  await documents.executeTransaction({ TransactStatements: [update, insert(4)] });
  const read = await documents.executeTransaction({ TransactStatements: [onItem(`SELECT v.units FROM ${table}`, 2)] });
  assert.deepEqual(read.Responses, [{ Item: { units: new Set(['°C', 'K']) } }]);

  const pages = [];
  let page = {};
  do {
    page = await documents.executeStatement({
      Statement: `SELECT s FROM ${table} WHERE p = 'a' ORDER BY s DESC`, Limit: 3, NextToken: page.NextToken });
    pages.push(page.Items.map((item) => item.s));
  } while (page.NextToken);
  assert.deepEqual(pages, [[4, 3, 2], [1]]);
  console.log('done');
}

main();
