'use strict';

const { Client } = require('./client');
const { ScriptError } = require('./commands/scripts');
const { ranks, scores } = require('./commands/zsets');
const { KvError } = require('./errors');
const { compare } = require('./keys');
const { startTestNode } = require('./testing');

module.exports = { Client, KvError, ScriptError, compare, ranks, scores, startTestNode };
