// Edits and deletes a string. The node writes only if the key still has the revision that was shown.

import {ask, Refusal, write} from "./api.js";
import {isJson} from "./json.js";
import {button, bytesOf, element, encoded, lineOf, note, textOf, valueOf} from "./show.js";
import {differenceOf} from "./versions.js";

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

async function explain(error, kv) {
    const say = text => element("p", "bad", text);

    if (["CLOSED", "DEADLINE", "OUTCOME_UNKNOWN"].includes(error.code)) {
        return [say(`The change may or may not be made: ${error.message}. It is safe to try again.`)];
    }
    if (!["CONDITION_FAILED", "WRONG_TYPE"].includes(error.code)) {
        return [say(`The change was refused: ${error.message}`)];
    }
    return [
        say("The key has changed since it was shown, so nothing was overwritten. Cancel shows its new state."),
        ...await ask("key", {key: kv.key}).then(({range}) => differenceOf(kv, range.kvs[0]), () => []),
    ];
}

// Returns the buttons that make a change or cancel it, and the place for its error.
function actionsOf(kv, [text, className], name, bodyOf, done) {
    const outcome = element("div", "outcome");

    async function send() {
        try {
            const {txn} = await write(name, {key: kv.key, revision: kv.mod_revision}, bodyOf());

            if (txn && !txn.succeeded) {
                throw new Refusal("CONDITION_FAILED");
            }
            done();
        } catch (error) {
            outcome.replaceChildren(...await explain(error, kv));
        }
    }
    outcome.role = "alert";
    return [element("div", "actions", button(text, send, className), button("Cancel", done)), outcome];
}

// These two return elements. done: called after the change, or when it is cancelled.
export function editorOf(kv, done) {
    const {text, toBytes, hint} = draftOf(valueOf(kv.value));
    const field = Object.assign(element("textarea", "data"), {value: text, spellcheck: false, ariaLabel: "Value"});
    const warning = element("p", "note warn");

    if (isJson(text)) {
        field.oninput = () => warning.replaceChildren(...isJson(field.value) ? [] : ["This is no longer valid JSON."]);
    }
    return [field, note(hint), warning, ...actionsOf(kv, ["Save", "primary"], "edit", () => toBytes(field.value), done)];
}

// The question takes the place of the first button, so a double click deletes nothing.
export const deleterOf = (kv, done) => [
    element("p", "", "Delete the key on all nodes?"),
    ...actionsOf(kv, ["Delete this key", "danger"], "delete", () => "", done),
];
