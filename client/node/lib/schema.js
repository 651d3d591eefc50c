// The messages of kv.proto, and the table of commands from proto/commands.h.
'use strict';

const fs = require('node:fs');
const path = require('node:path');
const protobuf = require('protobufjs');

const text = fs.readFileSync(path.join(__dirname, '../generated/kv.proto'), 'utf8');

module.exports = {
  kv: protobuf.parse(text).root.resolveAll().lookup('kv'),
  COMMANDS: require('../generated/commands.json'),
};
