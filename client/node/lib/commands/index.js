// The methods of a client for each data type. index.d.ts describes them.
//
// A method takes its required arguments and then `options = {}`, so its `length` counts the former.
'use strict';

const { invalid } = require('../errors');

const METHODS = {
  ...require('./bits').methods,
  ...require('./collections').methods,
  ...require('./geo').methods,
  ...require('./keys').methods,
  ...require('./scripts').methods,
  ...require('./xstreams').methods,
  ...require('./zsets').methods,
};

// Programs for 0.10 may call these with fewer arguments, or with further ones, as
// keys.map(client.get, client) does.
const UNCHECKED = new Set(
  `count counterAdd counterGet delete get getEntry hashGet hashSet listPop listPush pages publish
   put range script xack xadd xautoclaim xgroupCreate xrange xread xreadgroup`.split(/\s+/),
);

function checkArguments({ name, length }, args) {
  if (UNCHECKED.has(name)) return;
  for (let i = 0; i < length; i++) {
    if (args[i] === undefined || args[i] === null) {
      throw invalid(`argument ${i + 1} of ${name} is required, but it is ${args[i]}`);
    }
  }
  const [options = {}, ...further] = args.slice(length);
  if (Object.prototype.toString.call(options) !== '[object Object]' || further.length > 0) {
    throw invalid(
      `argument ${length + 1} of ${name} is its last one, an object of options; ` +
        'pass several keys or elements as one array',
    );
  }
}

function checked(method) {
  if (method[Symbol.toStringTag] === 'AsyncGeneratorFunction') {
    return async function* (...args) {
      checkArguments(method, args);
      yield* method.apply(this, args);
    };
  }
  return async function (...args) {
    checkArguments(method, args);
    return method.apply(this, args);
  };
}

/** A subclass provides `commands`. */
class DataCommands {}

for (const [name, method] of Object.entries(METHODS)) {
  const value = Object.defineProperties(checked(method), {
    name: { value: name },
    length: { value: method.length },
  });
  Object.defineProperty(DataCommands.prototype, name, {
    value,
    writable: true,
    configurable: true,
  });
}

module.exports = { DataCommands, UNCHECKED };
