// Prints results as JSON, which test_node_calls.py compares with those of Python.

export async function all(iterable) {
  const items = [];
  for await (const item of iterable) items.push(item);
  return items;
}

function replace(name, value) {
  if (Buffer.isBuffer(this[name])) return `Buffer ${this[name].toString('hex')}`;
  return typeof value === 'bigint' ? `bigint ${value}` : (value ?? null);
}

export async function print(call) {
  const result = await (call[Symbol.asyncIterator] ? all(call) : call);
  console.log(JSON.stringify(result, replace).replace(/"bigint (-?\d+)"/g, '$1'));
}
