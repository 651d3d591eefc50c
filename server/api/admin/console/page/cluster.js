// The view Cluster. Its numbers come from the commands that kvctl top uses, by the same formulas.

import {ask, isFinal, pause} from "./api.js";
import {Chart} from "./chart.js";
import {byId, cell, countText, element, facts, rateText, row, sizeText} from "./show.js";

const INTERVAL_MS = 1000;
const PREFIXES_MAX = 8;

const requests = new Chart(byId("requests"), {
    names: ["per second"],
    valueText: rateText,
    axisText: new Intl.NumberFormat("en", {notation: "compact"}).format,
    least: 10,
});
const latency = new Chart(byId("latency"), {
    names: ["median", "p99"],
    valueText: us => us === Infinity ? "> 5 s" : `< ${us / 1000} ms`,
    axisText: us => us < 1e6 ? `${us / 1000} ms` : `${us / 1e6} s`,
    least: 1000,
});

const isShown = () => !document.hidden && !byId("cluster-view").hidden;

// Returns the upper bound of the class that holds this percentile of the requests between the two.
function percentile(former, status, percent) {
    const counts = status.latency_counts.map((count, i) => count - former.latency_counts[i]);
    let rank = Math.ceil(counts.reduce((sum, count) => sum + count, 0) * percent / 100);

    if (rank <= 0) {
        return null;
    }
    return Number(status.latency_bounds_us[counts.findIndex(n => (rank -= n) <= 0)] ?? Infinity);
}

function showStatus(former, status, user) {
    const seconds = former ? (status.uptime_ms - former.uptime_ms) / 1000 : 0;
    // The counts of a node begin again at its start.
    const isComparable = seconds > 0 && status.requests - former.requests >= 0;
    const rate = name => isComparable ? (status[name] - former[name]) / seconds : null;

    document.title = `kvd node ${status.node_id}`;
    byId("node").textContent = [`node ${status.node_id}`, status.role, status.state,
        status.version, user && `user ${user}`].filter(Boolean).join(" · ");
    byId("login").hidden = user !== "" || status.auth_mode !== "AUTH_ON";
    byId("warnings").textContent = status.warnings.join("\n");
    byId("warnings").hidden = status.warnings.length === 0;
    byId("totals").replaceChildren(...facts([
        ["Keys", countText(status.keys)],
        ["Data", sizeText(status.data_bytes)],
        ["Revision", countText(status.revision)],
        ["Revisions/s", isComparable ? rateText(rate("revision")) : "–"],
        ["Connections", countText(status.connections)],
        ["Term", countText(status.term)],
    ]));
    requests.add([rate("requests")]);
    latency.add([50, 99].map(percent => isComparable ? percentile(former, status, percent) : null));
}

function showMembers(members) {
    const leader = members.find(member => member.leader);
    const stored = Number(leader?.match_index ?? 0);

    byId("members").replaceChildren(...members.map(member => row(
        cell("", member.node_id),
        cell("data", member.client_address || "–"),
        cell("", member.leader ? "leader" : member.role === "voter" ? "follower" : member.role),
        member.reachable ? cell("good", "up") : cell("bad", "down"),
        cell("number", stored > 0 ? countText(Math.max(stored - member.match_index, 0)) : "–"))));
    byId("members-note").textContent =
        !leader ? "This node knows no leader." :
        stored > 0 ? "Lag is the number of log entries that a member has yet to store." :
        `Only the leader knows the lag. See the console of node ${leader.node_id}, or kvctl top.`;
}

function showPrefixes({prefixes, changes, seconds, complete}) {
    byId("prefixes").replaceChildren(...prefixes.slice(0, PREFIXES_MAX).map(entry => {
        const bar = element("div", "bar");

        bar.style.width = `${100 * entry.changes / prefixes[0].changes}%`;
        return row(cell("data", entry.prefix), cell("", bar), cell("number", complete ?
            `${rateText(entry.changes / Math.max(seconds, 0.001))}/s` :
            `${Math.round(100 * entry.changes / changes)}%`));
    }));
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

export function startCluster() {
    let former, user;

    repeat(() => !document.hidden, async () => {
        user ??= (await ask("user")).user;
        const {status} = await ask("status");

        showStatus(former, status, user);
        former = status;
        if (isShown()) {
            showMembers((await ask("members")).member_list.members);
        }
        byId("problem").hidden = true;
    }, error => {
        former = undefined;
        byId("problem").textContent = `These numbers are not current: ${error.message}`;
        byId("problem").hidden = false;
    });
    repeat(isShown, async () => showPrefixes(await ask("prefixes")), error => {
        byId("prefixes").replaceChildren();
        byId("prefixes-note").textContent = error.code === "PERMISSION" ?
            "Counting needs the right to read all keys." : `Not known: ${error.message}`;
    });
}
