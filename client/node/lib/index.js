'use strict';

const { Client } = require('./client');
const { KvError } = require('./errors');
const { compare } = require('./keys');
const { ScriptError } = require('./scripts');

module.exports = { Client, KvError, ScriptError, compare };
