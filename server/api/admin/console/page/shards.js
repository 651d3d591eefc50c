// The shards of the view Cluster. No node connects to another shard, so they are shown as the map has them.

import {byId, cell, countText, durationText, element, messageOf, row, sizeText} from "./show.js";

const CONTROLLER_SILENT_MS = 30000; // three of its reports

export const isShard = () => !byId("keys-scope").hidden;

// Says in the views Keys, Memory and Watch which keys they have.
export function showScope({shard_mode: mode, shard}) {
    byId("shards-card").hidden = mode === "SHARDS_OFF";
    byId("requests-scope").hidden = mode !== "SHARDS_ON";
    for (const scope of [byId("keys-scope"), byId("memory-scope"), byId("watch-scope")]) {
        scope.hidden = mode !== "SHARDS_ON";
        scope.textContent = shard ? `Only the keys of the slots that shard ${shard} serves.` :
            "This cluster is no shard now, and serves no keys.";
    }
}

function shardRow({shard, slots}, own) {
    const leader = shard.members.find(member => member.node_id === shard.leader_id);
    const nUp = shard.members.filter(member => member.reachable).length;

    return row(
        cell("", String(shard.number), element("span", "quiet", shard.number === own ? " here" : "")),
        leader ? cell("data", messageOf(leader.client_address) || `node ${leader.node_id}`) : cell("bad", "none"),
        cell(`number ${nUp < shard.members.length ? "bad" : ""}`, `${nUp} of ${shard.members.length}`),
        cell("number", countText(slots)),
        cell("number", countText(shard.keys)),
        cell("number wide", sizeText(Number(shard.bytes))));
}

// Returns a sentence for each move that its source or its target reports.
function movesOf(shards) {
    const moving = shards.filter(shard => shard.move_source);

    return moving.flatMap(shard => {
        const {move_source: from, move_target: to, move_slots: slots} = shard;
        const [source, target] = [from, to].map(number =>
            moving.find(other => other.number === number && other.move_source === from && other.move_target === to));
        const copied = source && target ? `: ${countText(target.move_keys)} of ${countText(source.move_keys)} keys` : "";

        return shard !== (source ?? target) ? [] :
            `Moving ${countText(slots)} slot${slots === 1 ? "" : "s"} from shard ${from} to shard ${to}${copied}.`;
    });
}

export function showShards(status, {shards, unknown_slots: unknown, needs_repair: needsRepair, is_replaced: isReplaced,
                                    controller_ago_ms: agoMs}) {
    const sum = name => shards.reduce((total, {shard}) => total + Number(shard[name]), 0);

    byId("shards-total").textContent = `${countText(sum("keys"))} keys, ${sizeText(sum("bytes"))}`;
    byId("shards").replaceChildren(...shards.map(entry => shardRow(entry, status.shard)));
    byId("moves").textContent = movesOf(shards.map(entry => entry.shard)).join(" ");
    byId("shards-trouble").textContent = [
        !status.shard && "This cluster is no shard now: kvctl shard add makes it one.",
        isReplaced && "Another cluster has replaced this shard, which serves nothing: stop its nodes.",
        needsRepair && !isReplaced && "This shard was restored, and serves nothing until kvctl shard repair.",
        status.shard && unknown > 0 && `The map lacks the owner of ${countText(unknown)} slots: see kvctl shard list.`,
        shards.length > 1 && agoMs > CONTROLLER_SILENT_MS &&
            `No controller has reported for ${durationText(agoMs)}, so the other rows may be old: run kvctl shard controller.`,
    ].filter(Boolean).join(" ");
    byId("shards-note").textContent = status.shard_mode === "SHARDS_TRIAL" ?
        "On trial: nothing is refused. kvctl shard report lists what would be." :
        status.shard ? `The verdict and the rest of this page cover shard ${status.shard} only.` : "";
}
