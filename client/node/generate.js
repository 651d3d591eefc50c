// Writes generated/ from proto/kv.proto and proto/commands.h. npm runs this before it packs.
'use strict';

const fs = require('node:fs');
const path = require('node:path');
const protobuf = require('protobufjs');

const source = (name) => fs.readFileSync(path.join(__dirname, '../..', name), 'utf8');
const write = (name, text) => fs.writeFileSync(path.join(__dirname, name), text);

// The TypeScript types of a field: as a program passes it, and as it is returned.
const SCALARS = {
  bool: ['boolean', 'boolean'],
  bytes: ['Bytes', 'Buffer'],
  double: ['number', 'number'],
  fixed64: ['Int64', 'bigint'],
  int64: ['Int64', 'bigint'],
  sint64: ['Int64', 'bigint'],
  string: ['string', 'string'],
  uint32: ['number', 'number'],
  uint64: ['Int64', 'bigint'],
};

// Fields with a message that a server always sets.
const ALWAYS_SET = ['.kv.Event.kv', '.kv.KeyVersion.kv', '.kv.ConfigGetResult.entry'];

const nameOf = (type) => type.fullName.split('.').slice(2).join('');

function commandTable() {
  const rows = source('proto/commands.h').matchAll(/^ +X\((\w+), \w+, (\w+), ([^,]+),/gm);
  return Object.fromEntries(
    [...rows].map(([, name, effect, flags]) => [
      protobuf.util.camelCase(name),
      { effect, flags: flags.match(/(?<=KV_)\w+/g) ?? [] },
    ]),
  );
}

function declareField(field, isInput) {
  const isMessage = field.resolvedType instanceof protobuf.Type;
  let type = field.resolvedType ? nameOf(field.resolvedType) : SCALARS[field.type][isInput ? 0 : 1];
  if (isMessage && isInput) type += 'Input';
  if (field.repeated) type = isInput ? `readonly ${type}[]` : `${type}[]`;
  else if (isMessage && !isInput && !field.partOf && !ALWAYS_SET.includes(field.fullName))
    type += ' | null';
  return `  ${field.name}${isInput || field.partOf ? '?' : ''}: ${type};\n`;
}

function declareType(type) {
  if (type instanceof protobuf.Enum) {
    const names = Object.keys(type.values).map((name) => `'${name}'`);
    return `export type ${nameOf(type)} = ${names.join(' | ')};\n`;
  }
  const fields = (isInput) => type.fieldsArray.map((f) => declareField(f, isInput)).join('');
  return (
    `export interface ${nameOf(type)}Input {\n${fields(true)}}\n` +
    `export interface ${nameOf(type)} {\n${fields(false)}}\n` +
    type.nestedArray.map(declareType).join('')
  );
}

function declareCommands(kv, table) {
  const methods = kv.Request.oneofs.command.fieldsArray
    .filter(({ name }) => !['SUBSCRIPTION', 'NODE_STREAM'].includes(table[name].effect))
    .map(({ name, type }) => {
      const result = kv.Reply.fields[name] ? `${kv.Reply.fields[name].type} & ` : '';
      const parameters = `fields?: ${type}Input, options?: CallOptions`;
      return `  ${name}(${parameters}): Promise<${result}{ revision: bigint }>;\n`;
    });
  return `export interface Commands {\n${methods.join('')}}\n`;
}

const proto = source('proto/kv.proto');
const kv = protobuf.parse(proto).root.resolveAll().lookup('kv');
const table = commandTable();

fs.mkdirSync(path.join(__dirname, 'generated'), { recursive: true });
write('LICENSE', source('LICENSE'));
write('generated/kv.proto', proto);
write('generated/commands.json', JSON.stringify(table));
write(
  'generated/messages.d.ts',
  '// Generated from kv.proto, whose comments describe the messages.\n' +
    "import type { Bytes, CallOptions, Int64 } from '../lib/index';\n" +
    kv.nestedArray.map(declareType).join('') +
    declareCommands(kv, table),
);

// npm always packs the README of the root, whose links lead to files that the package lacks. It
// sets this variable only in the temporary clone of an install from git.
if (process.env._PACOTE_NO_PREPARE_) write('../../README.md', source('client/node/README.md'));
