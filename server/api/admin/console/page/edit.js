// Forms that create, edit and delete a key. The node writes only if the key still has the revision
// that was shown.

import {ask, bodyOf, Refusal, write} from "./api.js";
import {isJson} from "./json.js";
import {button, bytesOf, element, encoded, lineOf, note, textOf, toWire, typeText, valueOf} from "./show.js";
import {differenceOf} from "./versions.js";

export const CHANGED = "The key has changed since it was shown, so nothing was overwritten.";
export const READ_ONLY = "To edit, start the node with --console-edit or KVD_CONSOLE_EDIT=true.";

const STREAM_PAIRS_MAX = 50;

// ---------------------------------------------------------------- inputs
// An input is {elements, parts}: parts() returns a list of the bytes that were entered.

// Returns the text for the editor, and the way back to bytes. A textarea turns each line end into
// LF, so only text with one kind of line end can be edited as it is.
function draftOf(value) {
    const text = textOf(value);

    if (text !== null && !text.includes("\r")) {
        return {text, toBytes: encoded, hint: ""};
    }
    if (text !== null && !/[\r\n]/.test(text.replaceAll("\r\n", ""))) {
        return {text, toBytes: draft => encoded(draft.replaceAll("\n", "\r\n")), hint: "Lines end with CR LF."};
    }
    return {
        text: lineOf(value.bytes).replaceAll("\\x0a", "\n"),
        toBytes: bytesOf,
        hint: "This value is not plain text: \\xNN stands for one byte.",
    };
}

const labelled = (title, field) => element("label", "", element("small", "", title), field);

function lineInput(title, bytes = "", isFixed = false) {
    const field = Object.assign(element("input", ""), {value: lineOf(bytes), readOnly: isFixed, spellcheck: false, name: title});

    return {elements: [labelled(title, field)], parts: () => [bytesOf(field.value)]};
}

function textInput(title, bytes = "") {
    const {text, toBytes, hint} = draftOf({bytes});
    const field = Object.assign(element("textarea", "data"), {value: text, spellcheck: false, name: title});
    const warning = element("p", "note warn");

    if (isJson(text)) {
        field.oninput = () => warning.replaceChildren(...isJson(field.value) ? [] : ["This is no longer valid JSON."]);
    }
    return {elements: [labelled(title, field), note(hint), warning], parts: () => [toBytes(field.value)]};
}

const joined = inputs => ({elements: inputs.flatMap(input => input.elements), parts: () => inputs.flatMap(input => input.parts())});

const wrapped = ({elements, parts}) => ({elements: [element("div", "", ...elements)], parts});

// Of an entry of a stream. A further pair that stays empty is left out.
function pairsInput() {
    const pairs = [];
    const more = button("Another field", () => more.before(newPair()));
    const newPair = () => {
        pairs.push(joined([lineInput("Field"), lineInput("Value")]));
        more.hidden = pairs.length === STREAM_PAIRS_MAX;
        return element("div", "pair", ...pairs.at(-1).elements);
    };

    return {
        elements: [newPair(), more],
        parts: () => pairs.map(pair => pair.parts()).filter((parts, i) => i === 0 || parts.some(Boolean)).flat(),
    };
}

// For each type: the inputs of its value, or of one element. old: their bytes, for an edit.
const INPUTS = {
    string: () => textInput("Value"),
    json: () => textInput("Value"),
    counter: () => lineInput("Value", "0"),
    hash: (name, value) => joined([lineInput("Field", name, name !== undefined), textInput("Value", value)]),
    list: value => textInput("Element", value),
    set: name => lineInput("Member", name),
    zset: (name, score) => joined([lineInput("Member", name, name !== undefined), lineInput("Score", score)]),
    stream: pairsInput,
};

export const inputsOf = (type, old = []) => INPUTS[type](...old);

// ---------------------------------------------------------------- changes

// Returns the replies of a transaction's operations.
function repliesOf({txn}) {
    if (!txn.succeeded) {
        throw new Refusal("CONDITION_FAILED");
    }
    return txn.replies;
}

export const change = async (name, kv, parameters, parts) =>
    repliesOf(await write(name, {key: kv.key, revision: kv.mod_revision, type: typeText(kv.type), ...parameters}, bodyOf(parts)));

async function explain(error, explainConflict, advice) {
    const say = text => [element("p", "bad", text)];

    if (["CLOSED", "DEADLINE", "OUTCOME_UNKNOWN"].includes(error.code)) {
        return say(`The change may or may not be made: ${error.message}. ${advice}`);
    }
    if (!["CONDITION_FAILED", "WRONG_TYPE"].includes(error.code)) {
        return say(`The change was refused: ${error.code === "EXISTS" ? "this name exists already" : error.message}`);
    }
    try {
        return await explainConflict();
    } catch (other) {
        return other.code === "EXISTS" ? explain(other) : say(CHANGED);
    }
}

// Returns the buttons that make a change or cancel it, and the place for its error. An action is
// [text, send]. explainConflict: returns elements. done: is called with whether the change was made.
// advice: follows an unknown outcome.
export function actionsOf(actions, className, explainConflict, done, advice = "It is safe to try again.") {
    const outcome = element("div", "outcome");
    const buttons = actions.map(([text, send]) => button(text, async () => {
        try {
            await send();
            await done(true);
        } catch (error) {
            outcome.replaceChildren(...await explain(error, explainConflict, advice));
            outcome.scrollIntoView({block: "nearest"});
        }
    }, className));

    outcome.role = "alert";
    return [element("div", "actions", ...buttons, button("Cancel", () => done(false))), outcome];
}

const showChange = async kv => [
    element("p", "bad", `${CHANGED} Cancel shows its new state.`),
    ...await ask("key", {key: kv.key}).then(({range}) => differenceOf(kv, range.kvs[0]), () => []),
];

// These three return elements. done: as above.
export function editorOf(kv, done) {
    const input = textInput("Value", valueOf(kv.value).bytes);
    const save = () => write("edit", {key: kv.key, revision: kv.mod_revision}, input.parts()[0]);

    return [...input.elements, ...actionsOf([["Save", save]], "primary", () => showChange(kv), done)];
}

// The question takes the place of the first button, so a double click deletes nothing.
export const deleterOf = (kv, done) => [
    element("p", "", "Delete the key on all nodes?"),
    ...actionsOf([["Delete this key", () => change("delete", kv, {}, [])]], "danger", () => showChange(kv), done),
];

// space: the prefix of the database. start: of the name. done: is called with the new key, or "".
export function creatorOf(space, start, done) {
    const name = lineInput("Key", start);
    const types = element("select", "", ...Object.keys(INPUTS).map(type => element("option", "", type)));
    const inputs = {}; // by type, so that another choice loses nothing
    const fields = element("div", "");
    const key = () => space + name.parts()[0];

    async function create() {
        if (key() === space) {
            throw new Refusal("INVALID", "the key has no name");
        }
        repliesOf(await write("create", {key: toWire(key()), type: types.value}, bodyOf(inputs[types.value].parts())));
    }
    types.onchange = () => fields.replaceChildren((inputs[types.value] ??= wrapped(inputsOf(types.value))).elements[0]);
    types.onchange();
    return [...name.elements, labelled("Type", types), fields, ...actionsOf([["Create", create]], "primary",
        () => [element("p", "bad", "This key exists already, so nothing was written. Choose another name.")],
        isMade => done(isMade ? key() : ""))];
}
