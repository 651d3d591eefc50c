// The first line of the page: how near the cluster is to refusing writes.

// A member in one of these states stores no entries.
const FAULTS = {
    "no-space": "is short of disk space",
    "disk-stalled": "has a stalled disk",
    "corrupt": "is corrupt",
    "data-gone": "has lost its data directory",
    "stopping": "is stopping",
};

// A node with a stalled disk may still serve reads, so only the warnings name all of them.
const isStalled = (status, member) =>
    status.warnings.some(text => text.startsWith(`the disk of node ${member.node_id} is stalled`));

// Returns why the member does not count for a quorum; undefined if it does.
function faultOf(member) {
    if (!member.reachable) {
        // The leader reports a lag for each member that it reaches.
        return member.lag === undefined ? "is down" : undefined;
    }
    return member.is_silent ? "does not answer" : FAULTS[member.is_stalled ? "disk-stalled" : member.report?.state];
}

const troubleOf = member =>
    faultOf(member) ?? (member.report?.state === "starting" ? "is catching up" : undefined);

// listed: the members of MemberList, each with its vitals. Returns [class, headline, details].
export function verdictOf(status, listed) {
    const members = listed.map(member => ({ ...member, is_stalled: isStalled(status, member) }));
    const voters = members.filter(member => member.role === "voter");
    const quorum = Math.floor(voters.length / 2) + 1;
    const nUp = voters.filter(member => !faultOf(member)).length;
    const nSpare = voters.filter(member => !troubleOf(member)).length - quorum;
    const troubles = members.filter(troubleOf).map(member => `Node ${member.node_id} ${troubleOf(member)}.`);
    const details = [...troubles, voters.length === 1 ? "The cluster has only one voter." :
        `${nUp} of ${voters.length} voters ${nUp === 1 ? "is" : "are"} up, and a write needs ${quorum}.`].join(" ");
    const survives = `continue if ${nSpare === 1 ? "any one node fails" : `any ${nSpare} nodes fail`}`;

    if (nUp < quorum) {
        return ["bad", "No quorum: writes through this node fail", details];
    }
    if (status.leader_id === "0") {
        return ["bad", "No leader: writes wait for an election", details];
    }
    if (status.warnings.some(text => text.startsWith("the store is full"))) {
        return ["bad", "The store is full: writes that add data may fail", details];
    }
    if (nSpare <= 0) {
        return ["warn", `One ${troubles.length > 0 ? "more " : ""}failure stops writes`, details];
    }
    if (troubles.length > 0) {
        return ["warn", `Degraded: writes still ${survives}`, details];
    }
    return ["good", `${status.warnings.length > 0 ? "Serving" : "Healthy"}: writes ${survives}`, details];
}
