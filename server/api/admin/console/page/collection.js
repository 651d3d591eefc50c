// The elements of a collection: a page of them, and the forms that change one.

import {ask, Refusal} from "./api.js";
import {actionsOf, change, CHANGED, deleterOf, inputsOf, READ_ONLY} from "./edit.js";
import {FIRST, LAST, readPage} from "./pages.js";
import {
    briefOf, button, cell, countText, element, idText, note, pairsText, row, sizeText, tableOf, typeText, valueOf,
} from "./show.js";

// For each type: the names of the columns, and the texts of a row.
export const COLLECTIONS = {
    hash: [["Field", "Value"], ({name, value}) => [briefOf(name), briefOf(value)]],
    list: [["Index", "Element"], ({index, value}) => [`${index}`, briefOf(value)]],
    set: [["Member"], ({name}) => [briefOf(name)]],
    zset: [["Member", "Score"], ({name, score}) => [briefOf(name), `${score}`]],
    stream: [["Id", "Fields"], ({entry}) => [idText(entry.id), pairsText(entry)]],
};
const NOUNS = {hash: "field", list: "element", set: "member", zset: "member", stream: "entry"};
const MARK_BYTES = 16;

// ---------------------------------------------------------------- one element

const bytesOfName = ({name}) => name === undefined ? [] : [valueOf(name).bytes];

// An index counts from the nearer end, where the node begins its search for a removal.
const indexOf = (kv, {index}) => index === undefined ? {} : {index: 2 * index > kv.elements ? index - kv.elements : index};

// Returns the bytes that the inputs of a row's type begin with.
async function wholeOf(kv, item) {
    if (item.value === undefined) {
        return [...bytesOfName(item), ...item.score === undefined ? [] : [`${item.score}`]];
    }
    let value = valueOf(item.value);

    if (value.isCut && item.name === undefined) {
        value = valueOf((await ask("element", {key: kv.key, index: item.index})).list_index.elements[0]);
    } else if (value.isCut) {
        value = valueOf((await ask("field", {key: kv.key}, undefined, bytesOfName(item))).hash_get.values[0]);
    }
    if (value.isCut) {
        throw new Error(`A value of ${sizeText(value.size)} is too large to edit here: use kvctl.`);
    }
    return [...bytesOfName(item), value.bytes];
}

// Returns the form that adds an element, or that edits one: `old` then has its row, and its bytes.
function formOf(view, kv, old) {
    const type = typeText(kv.type);
    const inputs = inputsOf(type, old?.bytes);
    const {place} = view;
    const exists = () => new Refusal("EXISTS");

    async function add(parameters) {
        const [reply] = await change("add", kv, parameters, inputs.parts());

        if ((reply.set_add?.count ?? reply.zset_add?.added) === "0") {
            throw exists();
        }
    }
    const replace = () => change("replace", kv, indexOf(kv, old.item), [...type === "set" ? old.bytes : [], ...inputs.parts()]);
    const readKey = async () => (await ask("key", {key: kv.key})).range.kvs[0];

    // Tells whether the draft still applies to the key in its new state.
    async function appliesTo(now) {
        if (now?.type !== kv.type || !old) {
            return now?.type === kv.type;
        }
        const isSame = ({name, index}) => name === old.item.name && index === old.item.index;
        const item = (await readPage(now, place)).rows.find(isSame);

        return item !== undefined && JSON.stringify(await wholeOf(now, item)) === JSON.stringify(old.bytes);
    }
    async function explain() {
        if ((await readKey())?.mod_revision === kv.mod_revision) {
            throw exists();
        }
        const message = element("p", "bad", `${CHANGED} Your draft is kept.`);
        const reload = button("Reload and keep the draft", async () => {
            try {
                const now = await readKey();
                const applies = await appliesTo(now);

                kv = applies ? now : kv;
                message.className = applies ? "" : "bad";
                message.textContent = applies ? "The key is reloaded. The draft can now be saved." :
                    `This ${old ? NOUNS[type] : "key"} is no longer the same. Copy your draft, then cancel.`;
                reload.remove();
                await view.draw();
            } catch (error) {
                message.textContent = `The key is not reloaded: ${error.message}`;
            }
        });

        return [message, reload];
    }
    const actions = old ? [["Save", replace]] :
        type === "list" ? [["Append", () => add({})], ["Prepend", () => add({front: 1})]] : [["Save", () => add({})]];

    return [
        element("h3", "", `${old ? "Edit" : "New"} ${NOUNS[type]} ${old?.item.index ?? ""}`),
        ...inputs.elements,
        ...actionsOf(actions, "primary", explain, view.close),
    ];
}

function removerOf(view, kv, item) {
    const type = typeText(kv.type);
    const mark = () => String.fromCharCode(...crypto.getRandomValues(new Uint8Array(MARK_BYTES)));
    const {ms, sequence} = item.entry?.id ?? {};
    const remove = () => change("remove", kv, item.entry ? {ms, sequence} : indexOf(kv, item),
        type === "list" ? [mark()] : bytesOfName(item));
    const isLast = kv.elements === "1" && type !== "stream";

    return [
        element("p", "", `Delete the ${NOUNS[type]} `, element("span", "data", COLLECTIONS[type][1](item)[0]),
            isLast ? "? The key is deleted with it." : "?"),
        ...actionsOf([[`Delete this ${NOUNS[type]}`, remove]], "danger",
            () => [element("p", "bad", `${CHANGED} Cancel shows its new state.`)], view.close),
    ];
}

// A name that is cut does not identify its element. An entry of a stream never changes.
function buttonsOf(view, kv, item) {
    const edit = button("Edit", async () => {
        try {
            view.open(formOf(view, kv, {item, bytes: await wholeOf(kv, item)}));
        } catch (error) {
            view.open([element("p", "bad", error.message), button("Cancel", view.close)]);
        }
    });
    const remove = button("Delete", () => view.open(removerOf(view, kv, item)));

    if (item.name !== undefined && valueOf(item.name).isCut) {
        edit.disabled = remove.disabled = true;
        edit.title = remove.title = "This name is too long to change here: use kvctl.";
    }
    return item.entry ? [remove] : [edit, remove];
}

// ---------------------------------------------------------------- the page

async function groupsOf(kv, signal) {
    const {groups} = (await ask("groups", {key: kv.key}, signal)).stream_info;
    const rows = groups.map(group => row(...[
        briefOf(group.name), idText(group.last_id), group.lag === "-1" ? "unknown" : countText(group.lag),
        countText(group.pending_count), countText(group.consumer_count),
    ].map(text => cell("data", text))));

    return rows.length > 0 ? [tableOf(["Group", "Delivered up to", "Lag", "Pending", "Consumers"], rows)] : [];
}

function pagerOf(view, kv, {rows, index, previous, next}) {
    const [first, last] = kv.type === "TYPE_STREAM" ? ["newest", "oldest"] : ["first", "last"];
    const which = !previous ? `The ${first} ${rows.length}` : !next ? `The ${last} ${rows.length}` :
        index === undefined ? rows.length : `${countText(index + 1)} to ${countText(index + rows.length)}`;
    const places = {First: previous && FIRST, Previous: previous, Next: next, Last: next && LAST};
    const buttons = Object.entries(places).map(([text, place]) => Object.assign(button(text, async () => {
        view.place = place;
        await view.draw();
        document.querySelector(`#detail [name=${text}]`)?.focus();
    }), {name: text, disabled: !place}));

    return previous || next ?
        [element("div", "actions pager", ...buttons, element("span", "quiet", `${which} of ${countText(kv.elements)}.`))] : [];
}

// view: as in key.js.
export async function collectionOf(view, kv, mayEdit, signal) {
    const type = typeText(kv.type);
    const [columns, textsOf] = COLLECTIONS[type];
    const page = await readPage(kv, view.place, signal);
    const rows = page.rows.map(item => row(...textsOf(item).map(text => cell("data", text)),
        ...mayEdit ? [cell("tools", ...buttonsOf(view, kv, item))] : []));

    return [
        mayEdit ? element("div", "actions",
            button(`Add ${NOUNS[type]}`, () => view.open(formOf(view, kv))),
            button("Delete key", () => view.open(deleterOf(kv, view.close)))) : note(READ_ONLY),
        view.form,
        ...type === "stream" ? await groupsOf(kv, signal) : [],
        ...pagerOf(view, kv, page),
        Object.assign(tableOf([...columns, ...mayEdit ? [""] : []], rows), {id: "elements", className: type}),
    ];
}
