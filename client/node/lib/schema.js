// The messages of kv.proto, and the table of commands from proto/commands.h.
'use strict';

const fs = require('node:fs');
const path = require('node:path');
const protobuf = require('protobufjs');

const file = path.join(__dirname, '../generated/kv.proto');
if (!fs.existsSync(file)) {
  throw new Error(
    `${file} is missing: install kvd again and let its script "prepare" run ` +
      '(no --ignore-scripts), or install the file that npm pack makes',
  );
}
const text = fs.readFileSync(file, 'utf8');

module.exports = {
  kv: protobuf.parse(text).root.resolveAll().lookup('kv'),
  COMMANDS: require('../generated/commands.json'),
};
