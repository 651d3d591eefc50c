// The verdict, and the view Cluster. This node has the numbers of all members.

import {ask, isFinal, pause} from "./api.js";
import {Chart} from "./chart.js";
import {showScope, showShards} from "./shards.js";
import {barOf, byId, cell, countText, durationText, element, facts, rateText, row, sizeText} from "./show.js";
import {verdictOf} from "./verdict.js";

const INTERVAL_MS = 1000;
const PATIENCE_MS = 5000;
const PREFIXES_MAX = 6;
const SPAN_MIN_MS = 60000;
const NEARLY_FULL = 0.8; // as for the warning store-nearly-full
const BACKUP_OLD_S = 25 * 3600; // as for the alert KvdNoBackup

const timeText = us => us < 1e6 ? `${Number((us / 1000).toPrecision(2))} ms` : `${(us / 1e6).toFixed(1)} s`;
const requests = new Chart(byId("requests"), {
    names: ["requests", "revisions"],
    valueText: rate => `${rateText(rate)}/s`,
    axisText: new Intl.NumberFormat("en", {notation: "compact"}).format,
    least: 10,
});
const latency = new Chart(byId("latency"), {names: ["median", "p99"], valueText: timeText, axisText: timeText, least: 1000});

const isShown = () => !document.hidden && !byId("cluster-view").hidden;
const small = text => element("small", "", text);

// Returns the parts of "used of limit". A limit of 0 is none.
function gaugeOf(used, limit) {
    return limit > 0 ? [
        sizeText(used), small(` of ${sizeText(limit)}`),
        element("div", "gauge", barOf(used / limit, used / limit >= NEARLY_FULL ? "warn" : "")),
    ] : [sizeText(used)];
}

// These two return what a node uses, and the most that it can use.
const memoryOf = report => [report.resident_bytes, report.memory_limit_bytes];
const diskOf = report => [report.disk_bytes, report.disk_free_bytes < 0 ? 0 : report.disk_bytes + report.disk_free_bytes];

function showVerdict(className, headline, details) {
    // A screen reader repeats each replacement.
    if (byId("verdict").textContent !== `${headline} ${details}`) {
        byId("verdict").className = className;
        byId("verdict").replaceChildren(element("strong", "", headline), " ", element("span", "quiet", details));
    }
}

function showStatus(status, user) {
    const name = `${status.shard ? `shard ${status.shard}, ` : ""}node ${status.node_id}`;

    document.title = `kvd ${name}`;
    byId("node").textContent = [name, status.role, status.version, user && `user ${user}`].filter(Boolean).join(" · ");
    byId("login").hidden = user !== "" || status.auth_mode !== "AUTH_ON";
    byId("warnings").textContent = status.warnings.join("\n");
    byId("warnings").hidden = status.warnings.length === 0;
}

function backupOf(ageS) {
    if (ageS === undefined) {
        return [element("span", "warn", "never")];
    }
    // A wrong clock must not look like a new backup.
    return [element("span", Math.abs(ageS) > BACKUP_OLD_S ? "warn" : "", durationText(Math.abs(ageS) * 1000)),
        small(ageS < 0 ? " ahead" : " ago")];
}

function showTotals(status, members, backupAgeS) {
    const reports = members.flatMap(member => member.report ?? []);
    const share = ([used, limit]) => limit > 0 ? used / limit : 0;
    const fullest = useOf => reports.length === 0 ? ["–"] :
        gaugeOf(...reports.map(useOf).sort((a, b) => share(b) - share(a))[0]);

    byId("totals").replaceChildren(...facts([
        ["Keys", countText(status.keys)],
        ["Connections", countText(reports.reduce((sum, report) => sum + report.connections, 0))],
        ["Data", ...gaugeOf(status.used_bytes, Number(status.data_room_bytes) || status.data_limit_bytes)],
        ["Memory, fullest node", ...fullest(memoryOf)],
        ["Disk, fullest node", ...fullest(diskOf)],
        ["Last backup", ...backupOf(backupAgeS)],
    ]));
}

// stored: the leader's last index if this node leads, else 0. It gives the lag of a lost member.
function memberRow(member, stored) {
    const {report, lag = stored > 0 ? Math.max(stored - member.match_index, 0) : undefined} = member;
    const state = !member.reachable ? "down" : member.is_silent ? "silent" : report?.state ?? "up";

    return row(
        cell("", member.node_id, element("span", "data quiet wide", ` ${member.client_address}`)),
        cell("", member.leader ? "leader" : member.role === "voter" ? "follower" : member.role),
        cell({serving: "good", up: "good", starting: "warn"}[state] ?? "bad", state),
        cell("number", lag === undefined ? "–" : countText(lag)),
        cell("number wide", report ? rateText(report.requests_per_s) : "–"),
        cell("use", ...report ? gaugeOf(...memoryOf(report)) : ["–"]),
        cell("number", report?.disk_free_bytes >= 0 ? sizeText(report.disk_free_bytes) : "–"));
}

function showMembers(members) {
    const stored = Number(members.find(member => member.leader)?.match_index ?? 0);

    byId("members").replaceChildren(...members.map(member => memberRow(member, stored)));
    byId("members-note").textContent = members.filter(member => member.reachable && member.can_report === false)
        .map(member => `Node ${member.node_id} runs an older release, which reports no numbers.`).join(" ");
}

function showHistory({steps, step_ms: stepMs, endAt}) {
    const chosen = steps.slice(-byId("span").value * 1000 / stepMs);
    const spanMs = Math.max((chosen.length - 1) * stepMs, SPAN_MIN_MS);
    const pointsOf = valuesOf => chosen.map((step, i) =>
        ({at: endAt - (chosen.length - 1 - i) * stepMs, values: valuesOf(step), isWhole: step[4]}));

    requests.show(pointsOf(step => step.slice(0, 2).map(count => count * 1000 / stepMs)), spanMs);
    latency.show(pointsOf(step => step.slice(2, 4).map(us => us || null)), spanMs);
    byId("history-note").textContent = chosen.length === 0 ? "The first numbers come in a few seconds." :
        chosen.every(step => step[4]) ? "" : "Shaded times lack the requests of a member.";
}

function showPrefixes({prefixes, changes, seconds, complete}) {
    byId("prefixes").replaceChildren(...prefixes.slice(0, PREFIXES_MAX).map(entry =>
        row(cell("data", entry.prefix), cell("", barOf(entry.changes / prefixes[0].changes)), cell("number", complete ?
            `${rateText(entry.changes / Math.max(seconds, 0.001))}/s` :
            `${Math.round(100 * entry.changes / changes)}%`))));
    byId("prefixes-note").textContent =
        changes === 0 ? "No key has changed in the last second." :
        complete ? "" : `Shares of a sample of ${countText(changes)} changes.`;
}

// Calls `step` once an interval while `isWanted`, until a refusal is final.
async function repeat(isWanted, step, showError) {
    for (;;) {
        const interval = pause(INTERVAL_MS);

        try {
            await (isWanted() && step());
        } catch (error) {
            showError(error);
            if (isFinal(error)) {
                return;
            }
        }
        await interval;
    }
}

// A node that hangs must not leave its last verdict on the page.
const askSoon = name => ask(name, {}, AbortSignal.timeout(PATIENCE_MS));

async function showCluster(user) {
    const {status} = await askSoon("status");
    const {member_list: list, nodes, backup_age_s: backupAgeS} = await askSoon("members");
    const members = list.members.map(member => ({
        ...member,
        ...nodes.find(node => node.node_id === member.node_id),
        ...member.reachable ? {} : {report: undefined},
    }));

    showStatus(status, user);
    showVerdict(...verdictOf(status, members));
    showTotals(status, members, backupAgeS);
    showMembers(members);
    if (status.shard_mode !== "SHARDS_OFF") {
        showShards(status, await askSoon("shards"));
    }
    showScope(status);
}

export function startCluster() {
    let user, past;

    repeat(() => !document.hidden, async () => showCluster(user ??= (await askSoon("user")).user), error =>
        showVerdict("bad", "The state of the cluster is not known", "These numbers are not current: " +
            `${error.name === "TimeoutError" ? "the node does not answer" : error.message}.`));
    repeat(() => isShown() && performance.now() >= (past?.dueAt ?? 0), async () => {
        const answer = await askSoon("history");

        past = {...answer, endAt: Date.now() - answer.age_ms, dueAt: performance.now() + answer.step_ms / 2};
        showHistory(past);
    }, () => byId("history-note").replaceChildren("The charts are not current."));
    byId("span").onchange = () => past && showHistory(past);
    repeat(isShown, async () => showPrefixes(await ask("prefixes")), error => {
        byId("prefixes").replaceChildren();
        byId("prefixes-note").textContent = error.code === "PERMISSION" ?
            "Counting needs the right to read all keys." : `Not known: ${error.message}`;
    });
}
