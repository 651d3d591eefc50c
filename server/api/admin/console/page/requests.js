// The view Requests: clients, slow requests and hot keys of all members. The address has the choices.

import {ask, isFinal, pause, write} from "./api.js";
import {actionsOf} from "./edit.js";
import {namesOf} from "./names.js";
import {
    addressOf, barOf, button, byId, bytesOf, cell, countText, cutText, durationText, element, encoded, fromWire,
    keysAddress, lineOf, link, messageOf, note, rateText, row, sizeText, tableOf, toWire, valueOf,
} from "./show.js";

const ROWS = 100;
const CLIENTS_MAX = 10000; // that the members list
const HOT_ROWS_MAX = 20;
const HOT_INTERVAL_MS = 2000; // each request keeps the sample dense
const NAME_CHARACTERS_MAX = 48;

const FILTERS = ["user", "address", "name", "protocol"];
const GROUPS = {"": "Each connection", user: "By user", host: "By host", name: "By name", protocol: "By protocol"};
const PHASES = ["rate_limit", "queue", "disk", "quorum", "apply", "reply"];

let showing; // the AbortController of what is shown

const small = text => element("small", "", text);
const data = text => element("span", "data", cutText(text, NAME_CHARACTERS_MAX));
const timeText = us => us < 1000 ? `${Math.round(us)} µs` :
    us < 1e6 ? `${(us / 1000).toFixed(us < 1e4 ? 1 : 0)} ms` : `${(us / 1e6).toFixed(2)} s`;
const perSecond = (amount, textOf) => amount >= 1 ? `${textOf(amount)}/s` : "–";
const plural = (count, noun) => `${countText(count)} ${noun}${Number(count) === 1 ? "" : "s"}`;

// choice: the parameters of the address, as an object. Any change begins at the first page.
const addressWith = (choice, change) => addressOf("requests", {...choice, index: "", ...change});
const selectionOf = choice => Object.fromEntries(FILTERS.filter(name => choice[name]).map(name => [name, toWire(bytesOf(choice[name]))]));

// ---------------------------------------------------------------- who

// Returns the address of a client, and below it the user, name and protocol. Each is a link that
// selects its connections.
function whoOf(choice, client) {
    const texts = {
        address: lineOf(encoded(client.address)),
        user: lineOf(fromWire(client.user)),
        name: lineOf(fromWire(client.name)),
        protocol: client.protocol,
    };
    const grouped = choice.group === "host" ? "address" : choice.group;
    const linkOf = name => link(addressWith(choice, {group: "", [name]: texts[name]}), data(texts[name]));
    const first = grouped || "address";
    const others = Object.keys(texts).filter(name => name !== first && texts[name]);

    return [
        texts[first] ? linkOf(first) : element("span", "quiet", first === "user" ? "no login" : `no ${first}`),
        element("div", "facts", ...others.map(name =>
            element("span", "", name === "user" || name === "name" ? small(`${name} `) : "", linkOf(name))),
            client.node_id === "0" ? "" : small(`node ${client.node_id}`)),
    ];
}

// ---------------------------------------------------------------- clients

// The question stays while the rows change.
function askToClose(question, selection, choice) {
    let answer;
    const close = async () => answer = (await write("kill", selection, "")).activity;

    byId("requests-form").replaceChildren(element("p", "", ...question), ...actionsOf([["Close now", close]], "danger", null, async isMade => {
        await show(choice);
        byId("requests-form").replaceChildren(...isMade ? [
            element("p", "", `Closed ${plural(answer.selected, "connection")}.`), ...missingOf(answer),
        ] : []);
    }, "Refresh the list to see the result."));
    byId("requests-form").scrollIntoView({block: "nearest"});
}

function clientRow(choice, client, mayEdit) {
    const {node_id: node, id, address, waits_for: waitsFor} = client;
    const close = () => askToClose(["Close the connection of ", data(messageOf(address)), ` to node ${node}?`],
        {node, client: id, address: toWire(encoded(address))}, choice);
    const bytes = client.received_bytes_per_s + client.sent_bytes_per_s;

    return row(
        cell("", ...whoOf(choice, client), element("div", "narrow facts", ...[
            waitsFor && `waits: ${waitsFor}`, `memory ${sizeText(client.memory_bytes)}`, bytes >= 1 && perSecond(bytes, sizeText),
        ].filter(Boolean).map(small))),
        choice.group ? cell("number", countText(client.connections)) : cell("number wide", durationText(client.age_ms)),
        cell("number", rateText(client.requests_per_s)),
        cell("number wide", perSecond(client.received_bytes_per_s, sizeText)),
        cell("number wide", perSecond(client.sent_bytes_per_s, sizeText)),
        cell("number wide", perSecond(client.work_us_per_s, timeText)),
        cell("number wide", sizeText(client.memory_bytes)),
        cell(`wide waits ${waitsFor === "unread" ? "bad" : ""}`, waitsFor === "unread" ? `unread, ${sizeText(client.unread_bytes)}` : waitsFor || "–"),
        ...mayEdit && !choice.group ? [cell("tools", ...waitsFor === "closed" ? [] : [button("Close", close)])] : []);
}

function pagerOf(choice, {clients, selected}) {
    const index = Number(choice.index ?? 0);
    const lastIndex = Math.floor((Math.min(selected, CLIENTS_MAX) - 1) / ROWS) * ROWS;
    // The number of groups is not known.
    const hasNext = clients.length === ROWS && index < lastIndex;
    const indexes = {First: index > 0 && 0, Previous: index > 0 && Math.max(index - ROWS, 0), Next: hasNext && index + ROWS,
        Last: hasNext && !choice.group && lastIndex};
    const buttons = Object.entries(indexes).map(([text, to]) =>
        Object.assign(button(text, () => location.hash = addressWith(choice, {index: to})), {disabled: to === false, name: text}));
    const isPart = index > 0 || hasNext;
    const which = isPart && clients.length > 0 ? `${countText(index + 1)} to ${countText(index + clients.length)}` : clients.length;

    return element("div", "actions pager", ...isPart ? buttons : [], element("span", "quiet",
        `${choice.group ? `${isPart ? `Groups ${which}` : plural(which, "group")} of ` : isPart ? `${which} of ` : ""}${plural(selected, "connection")}.`));
}

async function clientsOf(choice, result, signal) {
    const mayEdit = (await ask("user", {}, signal)).may_edit;
    const selection = selectionOf(choice);
    const closeAll = () => askToClose([`Close all selected connections? There were ${countText(result.selected)}.`], selection, choice);
    const pager = pagerOf(choice, result);

    if (mayEdit && result.selected > 0 && Object.keys(selection).length > 0) {
        pager.prepend(button("Close all selected", closeAll));
    }
    return [
        pager,
        tableOf([
            "Client", choice.group ? ["Connections", "number"] : ["Age", "number wide"], ["Requests/s", "number"],
            ...["Received", "Sent", "Work", "Memory"].map(title => [title, "number wide"]), ["Waits for", "wide waits"],
            ...mayEdit && !choice.group ? [""] : [],
        ], result.clients.map(client => clientRow(choice, client, mayEdit))),
        note(mayEdit ? "" : "To close connections, start the node with --console-edit."),
    ];
}

// ---------------------------------------------------------------- keys

// Returns a function that gives the element of each of these KeyShown.
async function keyViewsOf(keys, signal) {
    const bytes = field => valueOf(field).bytes;
    const nameOf = await namesOf(keys.filter(Boolean).flatMap(shown => [bytes(shown.key), bytes(shown.end)]), signal);

    return shown => {
        if (!shown || shown.is_hidden) {
            return element("span", "quiet", shown ? "(hidden key)" : "");
        }
        const [key, end] = [bytes(shown.key), bytes(shown.end)];
        const isCut = shown.is_cut || valueOf(shown.key).isCut;
        const name = cutText(nameOf(key) + (isCut ? "…" : ""));
        const text = element("span", "data", shown.is_topic ? `topic ${name}` : shown.is_prefix ? `${name}*` :
            shown.is_range ? `${name} to ${end ? cutText(nameOf(end)) : "the end"}` : name);

        return isCut || shown.is_topic || shown.is_range && !shown.is_prefix ? text :
            link(shown.is_prefix ? addressOf("memory", {prefix: lineOf(key)}) : keysAddress("", key), text);
    };
}

// ---------------------------------------------------------------- slow requests

function phasesOf(request) {
    const phases = PHASES.map(name => ({name, us: Number(request[`${name}_us`])})).filter(({us}) => us > 0);
    const titleOf = name => name.replace("_", " ") + (name === "queue" && request.queue_reason ? ` (${request.queue_reason})` : "");

    return [
        element("div", "phases", ...phases.map(({name, us}) => barOf(us / request.total_us, name))),
        element("div", "facts", ...phases.map(({name, us}) =>
            element("small", "", element("span", `dot ${name}`), `${titleOf(name)} ${timeText(us)}`))),
    ];
}

async function slowRequestsOf(choice, {slow_requests: requests, selected, nodes}, signal) {
    const keyOf = await keyViewsOf(requests.map(request => request.key), signal);
    const thresholds = new Set(nodes.filter(node => !node.error).map(node => Number(node.slower_than_us)));
    const rows = requests.map(request => row(
        cell("", element("strong", "", cutText(messageOf(request.command), NAME_CHARACTERS_MAX)), " ", keyOf(request.key),
            element("div", "facts", request.error && element("small", "bad", request.error), ...[
                request.keys > 1 && plural(request.keys, "key"),
                `${sizeText(request.request_bytes)} in, ${sizeText(request.reply_bytes)} out`,
                `${durationText(request.age_ms)} ago`,
            ].filter(Boolean).map(small))),
        cell("", ...whoOf(choice, request)),
        cell("number", timeText(request.total_us), element("div", "", element("small", request.is_cause ? "warn" : "", request.is_cause ? "own work" : "waited"))),
        cell("", ...phasesOf(request))));

    return [
        note([
            `${rows.length < selected ? `The first ${rows.length} of ` : ""}${plural(selected, "slow request")}.`,
            `slowlog-log-slower-than is ${[...thresholds].map(us => us < 0 ? "off" : timeText(us)).join(" or ")}.`,
        ].join(" ")),
        ...rows.length > 0 ? [Object.assign(tableOf(["Request", "Client", ["Time", "number"], "Phases"], rows), {className: "slow"})] : [],
    ];
}

// ---------------------------------------------------------------- hot keys

async function hotKeysOf(choice, result, signal) {
    const lists = [["Prefix", result.prefixes], ["Key", result.keys]].map(([title, all]) => [title, all.slice(0, HOT_ROWS_MAX)]);
    const keyOf = await keyViewsOf(lists.flatMap(([, list]) => list.map(hot => hot.key)), signal);
    const rowOf = hot => row(
        cell("", keyOf(hot.key), element("div", "narrow facts",
            small(`reads ${rateText(hot.reads_per_s)}/s`), small(`writes ${rateText(hot.writes_per_s)}/s`), small(perSecond(hot.bytes_per_s, sizeText)))),
        cell("wide share", barOf((hot.reads_per_s + hot.writes_per_s) / result.requests_per_s)),
        cell("number", rateText(hot.reads_per_s + hot.writes_per_s), small(` ± ${rateText(hot.error_per_s)}`)),
        cell("number wide", rateText(hot.reads_per_s)), cell("number wide", rateText(hot.writes_per_s)),
        cell("number wide", perSecond(hot.bytes_per_s, sizeText)), cell("number wide", perSecond(hot.work_us_per_s, timeText)));

    return [
        note(result.samples === "0" ? "No request has named a key in the last seconds." :
            `${rateText(result.requests_per_s)} requests a second, from ${plural(result.samples, "sample")} of the last 5 to 10 s. ` +
            `± is two standard deviations.${result.wait_ms > 0 ? " The sample still grows." : ""}`),
        ...lists.filter(([, list]) => list.length > 0).map(([title, list]) => Object.assign(tableOf([
            title, ["Share", "wide share"], ["Requests/s", "number"], ...["Reads/s", "Writes/s", "Bytes", "Work"].map(text => [text, "number wide"]),
        ], list.map(rowOf)), {className: "hot"})),
    ];
}

// ---------------------------------------------------------------- the view

// The first order is the default one of the members.
const VIEWS = {
    clients: {title: "Clients", name: "CLIENTS", contentOf: clientsOf,
        orders: {"": "Default order", requests: "Most requests", bytes: "Most bytes", work: "Most work", memory: "Most memory", age: "Oldest"}},
    slow: {title: "Slow requests", name: "SLOW_REQUESTS", contentOf: slowRequestsOf,
        orders: {"": "Causes first", time: "Longest", age: "Newest"}},
    hot: {title: "Hot keys", name: "HOT_KEYS", contentOf: hotKeysOf,
        orders: {"": "Most requests", reads: "Most reads", writes: "Most writes", bytes: "Most bytes", work: "Most work"}},
};

const missingOf = ({nodes}) => nodes.filter(node => node.error).map(node =>
    element("p", "bad", `Node ${node.id} is missing: ${messageOf(node.error)}`));

function selectOf(choice, name, titles) {
    const select = element("select", "", ...Object.entries(titles).map(([value, title]) => new Option(title, value)));

    return Object.assign(select, {name, ariaLabel: name, value: choice[name] ?? "",
        onchange: () => location.hash = addressWith(choice, {[name]: select.value})});
}

function showControls(choice) {
    byId("requests-tabs").replaceChildren(...Object.entries(VIEWS).map(([view, {title}]) =>
        Object.assign(link(addressWith(choice, {view, order: "", group: ""}), title), {ariaCurrent: view === choice.view})));
    byId("requests-choices").replaceChildren(
        ...choice.view === "clients" ? [selectOf(choice, "group", GROUPS)] : [],
        selectOf(choice, "order", VIEWS[choice.view].orders),
        ...choice.view === "hot" ? [] : [
            button("Refresh", () => show(choice)),
            ...FILTERS.filter(name => choice[name]).map(name => Object.assign(
                link(addressWith(choice, {[name]: ""}), `${name} `, data(choice[name]), " ×"), {className: "filter", title: "Remove this selection"})),
        ]);
}

async function contentOf(choice, signal) {
    const view = VIEWS[choice.view];
    const by = name => choice[name] ? {[name]: `BY_${choice[name].toUpperCase()}`} : {};
    const result = await ask("activity",
        {view: view.name, ...by("order"), ...by("group"), index: choice.index ?? 0, ...selectionOf(choice)}, signal);

    return [...missingOf(result), ...await view.contentOf(choice, result, signal)];
}

// Hot keys are read again while they are seen. The other rows stay, so that they can be clicked.
async function show(choice) {
    showing?.abort();
    const {signal} = showing = new AbortController();

    do {
        try {
            if (!document.hidden || choice.view !== "hot") {
                const content = await contentOf(choice, signal);

                signal.throwIfAborted();
                byId("activity").replaceChildren(...content);
            }
        } catch (error) {
            if (!signal.aborted) {
                byId("activity").replaceChildren(element("p", "bad", error.message));
            }
            if (isFinal(error)) {
                return;
            }
        }
    } while (choice.view === "hot" && !await pause(HOT_INTERVAL_MS) && !signal.aborted && !byId("requests-view").hidden);
}

export function showRequests(parameters) {
    const choice = Object.fromEntries(parameters);

    choice.view = Object.hasOwn(VIEWS, choice.view) ? choice.view : "clients";
    showControls(choice);
    // The old rows have the links and buttons of another choice.
    byId("activity").replaceChildren(note("Asking the members."));
    byId("requests-form").replaceChildren();
    show(choice);
}
